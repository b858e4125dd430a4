"""The messages and methods of the etcd v3 API, as classes of Google's protobuf library.

The table is independent of the server's tables. Tests that run against a real etcd show that it is correct.
"""

from collections import namedtuple

from google.protobuf import descriptor_pb2, message_factory

ENUMS = {
    "SortOrder": "NONE ASCEND DESCEND",
    "SortTarget": "KEY VERSION CREATE MOD VALUE",
    "CompareResult": "EQUAL GREATER LESS NOT_EQUAL",
    "CompareTarget": "VERSION CREATE MOD VALUE LEASE",
    "EventType": "PUT DELETE",
    "Filter": "NOPUT NODELETE",
    "PermissionType": "READ WRITE READWRITE",
    "AlarmAction": "GET ACTIVATE DEACTIVATE",
    "AlarmType": "NONE NOSPACE CORRUPT",
}

# A field is NAME:TYPE, where the default type is int64. `*` marks a repeated field, and `|` a field of the message's
# oneof. Each field has the number after that of the previous field, unless =NUMBER follows its name.
H = "header:ResponseHeader "
MESSAGES = {
    "Empty": "",
    "HeaderResponse": H,
    "ResponseHeader": "cluster_id:uint64 member_id:uint64 revision raft_term:uint64",
    "KeyValue": "key:bytes create_revision mod_revision version value:bytes lease",
    "Event": "type:EventType kv:KeyValue prev_kv:KeyValue",
    "RangeRequest": "key:bytes range_end:bytes limit revision sort_order:SortOrder sort_target:SortTarget serializable:bool "
                    "keys_only:bool count_only:bool min_mod_revision max_mod_revision min_create_revision max_create_revision",
    "RangeResponse": H + "*kvs:KeyValue more:bool count",
    "RangeStreamResponse": "range_response:RangeResponse",
    "PutRequest": "key:bytes value:bytes lease prev_kv:bool ignore_value:bool ignore_lease:bool",
    "PutResponse": H + "prev_kv:KeyValue",
    "DeleteRangeRequest": "key:bytes range_end:bytes prev_kv:bool",
    "DeleteRangeResponse": H + "deleted *prev_kvs:KeyValue",
    "Compare": "result:CompareResult target:CompareTarget key:bytes |version |create_revision |mod_revision |value:bytes |lease "
               "range_end=64:bytes",
    "RequestOp": "|request_range:RangeRequest |request_put:PutRequest |request_delete_range:DeleteRangeRequest "
                 "|request_txn:TxnRequest",
    "ResponseOp": "|response_range:RangeResponse |response_put:PutResponse |response_delete_range:DeleteRangeResponse "
                  "|response_txn:TxnResponse",
    "TxnRequest": "*compare:Compare *success:RequestOp *failure:RequestOp",
    "TxnResponse": H + "succeeded:bool *responses:ResponseOp",
    "CompactionRequest": "revision physical:bool",
    "WatchCreateRequest": "key:bytes range_end:bytes start_revision progress_notify:bool *filters:Filter prev_kv:bool watch_id "
                          "fragment:bool",
    "WatchCancelRequest": "watch_id",
    "WatchRequest": "|create_request:WatchCreateRequest |cancel_request:WatchCancelRequest |progress_request:Empty",
    "WatchResponse": H + "watch_id created:bool canceled:bool compact_revision cancel_reason:string fragment:bool "
                         "*events=11:Event",
    "LeaseId": "ID",
    "LeaseGrantRequest": "TTL ID",
    "LeaseGrantResponse": H + "ID TTL error:string",
    "LeaseKeepAliveResponse": H + "ID TTL",
    "LeaseTimeToLiveRequest": "ID keys:bool",
    "LeaseTimeToLiveResponse": H + "ID TTL grantedTTL *keys:bytes",
    "LeaseLeasesResponse": H + "*leases:LeaseId",
    "Member": "ID:uint64 name:string *peerURLs:string *clientURLs:string isLearner:bool",
    "MemberListRequest": "linearizable:bool",
    "MemberListResponse": H + "*members:Member",
    "AlarmRequest": "action:AlarmAction memberID:uint64 alarm:AlarmType",
    "AlarmMember": "memberID:uint64 alarm:AlarmType",
    "AlarmResponse": H + "*alarms:AlarmMember",
    "StatusResponse": H + "version:string dbSize leader:uint64 raftIndex:uint64 raftTerm:uint64 raftAppliedIndex:uint64 "
                          "*errors:string dbSizeInUse isLearner:bool storageVersion:string dbSizeQuota "
                          "downgradeInfo:Empty",
    "AuthenticateRequest": "name:string password:string",
    "AuthenticateResponse": H + "token:string",
    "MemberId": "ID:uint64",
    "MoveLeaderRequest": "targetID:uint64",
    "HashKVRequest": "revision",
    "HashKVResponse": H + "hash:uint32 compact_revision hash_revision",
    "SnapshotResponse": H + "remaining_bytes:uint64 blob:bytes",
    "AuthStatusResponse": H + "enabled:bool",
    "UserListResponse": H + "*users:string",
    "RoleListResponse": H + "*roles:string",
    "UserOptions": "no_password:bool",
    "UserAddRequest": "name:string password:string options:UserOptions",
    "PasswordRequest": "name:string password:string hashedPassword:string",
    "NameRequest": "name:string",
    "RoleRequest": "role:string",
    "GrantRoleRequest": "user:string role:string",
    "RevokeRoleRequest": "name:string role:string",
    "Permission": "permType:PermissionType key:bytes range_end:bytes",
    "GrantRequest": "name:string perm:Permission",
    "RevokeRequest": "role:string key:bytes range_end:bytes",
    "RoleGetResponse": H + "*perm:Permission",
    "LockRequest": "name:bytes lease",
    "LockResponse": H + "key:bytes",
    "UnlockRequest": "key:bytes",
    "LeaderKey": "name:bytes key:bytes rev lease",
    "CampaignRequest": "name:bytes lease value:bytes",
    "CampaignResponse": H + "leader:LeaderKey",
    "ProclaimRequest": "leader:LeaderKey value:bytes",
    "LeaderRequest": "name:bytes",
    "LeaderResponse": H + "kv:KeyValue",
    "ResignRequest": "leader:LeaderKey",
}

# The gRPC path of each method, its path in the JSON gateway, and its two messages.
METHOD_TABLE = """
etcdserverpb.KV/Range              kv/range            RangeRequest            RangeResponse
etcdserverpb.KV/RangeStream        -                   RangeRequest            RangeStreamResponse
etcdserverpb.KV/Put                kv/put              PutRequest              PutResponse
etcdserverpb.KV/DeleteRange        kv/deleterange      DeleteRangeRequest      DeleteRangeResponse
etcdserverpb.KV/Txn                kv/txn              TxnRequest              TxnResponse
etcdserverpb.KV/Compact            kv/compaction       CompactionRequest       HeaderResponse
etcdserverpb.Watch/Watch           watch               WatchRequest            WatchResponse
etcdserverpb.Lease/LeaseGrant      lease/grant         LeaseGrantRequest       LeaseGrantResponse
etcdserverpb.Lease/LeaseRevoke     lease/revoke        LeaseId                 HeaderResponse
etcdserverpb.Lease/LeaseKeepAlive  lease/keepalive     LeaseId                 LeaseKeepAliveResponse
etcdserverpb.Lease/LeaseTimeToLive lease/timetolive    LeaseTimeToLiveRequest  LeaseTimeToLiveResponse
etcdserverpb.Lease/LeaseLeases     lease/leases        Empty                   LeaseLeasesResponse
etcdserverpb.Cluster/MemberList    cluster/member/list MemberListRequest       MemberListResponse
etcdserverpb.Maintenance/Status    maintenance/status  Empty                   StatusResponse
etcdserverpb.Maintenance/Alarm     maintenance/alarm   AlarmRequest            AlarmResponse
etcdserverpb.Auth/Authenticate     auth/authenticate   AuthenticateRequest     AuthenticateResponse
etcdserverpb.Auth/AuthStatus       auth/status         Empty                   AuthStatusResponse
etcdserverpb.Auth/UserList         auth/user/list      Empty                   UserListResponse
etcdserverpb.Auth/RoleList         auth/role/list      Empty                   RoleListResponse
etcdserverpb.Auth/AuthEnable           auth/enable        Empty             HeaderResponse
etcdserverpb.Auth/AuthDisable          auth/disable       Empty             HeaderResponse
etcdserverpb.Auth/UserAdd              auth/user/add      UserAddRequest    HeaderResponse
etcdserverpb.Auth/UserGet              auth/user/get      NameRequest       RoleListResponse
etcdserverpb.Auth/UserDelete           auth/user/delete   NameRequest       HeaderResponse
etcdserverpb.Auth/UserChangePassword   auth/user/changepw PasswordRequest   HeaderResponse
etcdserverpb.Auth/UserGrantRole        auth/user/grant    GrantRoleRequest  HeaderResponse
etcdserverpb.Auth/UserRevokeRole       auth/user/revoke   RevokeRoleRequest HeaderResponse
etcdserverpb.Auth/RoleAdd              auth/role/add      NameRequest       HeaderResponse
etcdserverpb.Auth/RoleGet              auth/role/get      RoleRequest       RoleGetResponse
etcdserverpb.Auth/RoleDelete           auth/role/delete   RoleRequest       HeaderResponse
etcdserverpb.Auth/RoleGrantPermission  auth/role/grant    GrantRequest      HeaderResponse
etcdserverpb.Auth/RoleRevokePermission auth/role/revoke   RevokeRequest     HeaderResponse
etcdserverpb.Cluster/MemberRemove   cluster/member/remove           MemberId          MemberListResponse
etcdserverpb.Cluster/MemberPromote  cluster/member/promote          MemberId          MemberListResponse
etcdserverpb.Maintenance/MoveLeader maintenance/transfer-leadership MoveLeaderRequest HeaderResponse
etcdserverpb.Maintenance/Defragment maintenance/defragment          Empty             HeaderResponse
etcdserverpb.Maintenance/HashKV     maintenance/hashkv              HashKVRequest     HashKVResponse
etcdserverpb.Maintenance/Snapshot   maintenance/snapshot            Empty             SnapshotResponse
v3lockpb.Lock/Lock                 lock/lock           LockRequest             LockResponse
v3lockpb.Lock/Unlock               lock/unlock         UnlockRequest           HeaderResponse
v3electionpb.Election/Campaign     election/campaign   CampaignRequest         CampaignResponse
v3electionpb.Election/Proclaim     election/proclaim   ProclaimRequest         HeaderResponse
v3electionpb.Election/Leader       election/leader     LeaderRequest           LeaderResponse
v3electionpb.Election/Observe      election/observe    LeaderRequest           LeaderResponse
v3electionpb.Election/Resign       election/resign     ResignRequest           HeaderResponse
"""

Field = descriptor_pb2.FieldDescriptorProto
Method = namedtuple("Method", "grpc_path gateway_path request response")


def add_field(message, text):
    name, _, kind = text.lstrip("*|").partition(":")
    name, _, number = name.partition("=")
    number = int(number) if number else message.field[-1].number + 1 if message.field else 1
    field = message.field.add(name=name, number=number, label=Field.LABEL_REPEATED if text[0] == "*" else Field.LABEL_OPTIONAL)
    if kind in ENUMS:
        field.type, field.type_name = Field.TYPE_ENUM, f".etcd.{kind}.Value"
    elif kind in MESSAGES:
        field.type, field.type_name = Field.TYPE_MESSAGE, f".etcd.{kind}"
    else:
        field.type = Field.Type.Value("TYPE_" + (kind or "int64").upper())
    if text[0] == "|":
        if not message.oneof_decl:
            message.oneof_decl.add(name="kind")
        field.oneof_index = 0


def build_classes():
    file = descriptor_pb2.FileDescriptorProto(name="etcd", package="etcd", syntax="proto3")
    for name, values in ENUMS.items():
        enum = file.message_type.add(name=name).enum_type.add(name="Value")  # The enclosing message is a scope for the values.
        for number, value in enumerate(values.split()):
            enum.value.add(name=value, number=number)
    for name, fields in MESSAGES.items():
        message = file.message_type.add(name=name)
        for text in fields.split():
            add_field(message, text)
    return {name.removeprefix("etcd."): cls for name, cls in message_factory.GetMessages([file]).items()}


CLASSES = build_classes()
METHODS = {path.split("/")[1]: Method("/" + path, "/v3/" + gateway_path, CLASSES[request], CLASSES[response])
           for path, gateway_path, request, response in map(str.split, METHOD_TABLE.strip().splitlines())}
PUT, DELETE = 0, 1  # the values of Event.type
