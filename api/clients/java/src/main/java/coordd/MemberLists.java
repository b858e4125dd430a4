package coordd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.BiFunction;

/** Updates immutable lists of members. Like a node, it orders them by the UTF-8 bytes of their IDs. */
final class MemberLists {
    private static final Api.GroupMemberCalls NO_CALLS = new Api.GroupMemberCalls(0, 0, 0, 0);

    /** The fields that only the Raft leader knows. */
    record Load(double load, double inflight, double capacity, Json metrics, @JsonName("as_of") String asOf,
            Api.GroupMemberCalls calls) {}

    /** The fields that every heartbeat changes. */
    record Heartbeat(@JsonName("as_of") String asOf, @JsonName("expires_in_ms") Duration expiresIn) {}

    private MemberLists() {}

    static List<Api.GroupMember> apply(List<Api.GroupMember> last, List<Json> events) {
        List<Api.GroupMember> members = new ArrayList<>(last);
        for (Json event : events) {
            Json data = event.get("data");
            int at = placeOf(members, data.text("id"));
            switch (event.text("type")) {
                case "list" -> members.clear();
                case "load" -> applyLoads(members, data);
                case "heartbeat" -> update(members, data, (member, item) -> withHeartbeat(member, item.as(Heartbeat.class)));
                case "serving", "withdrawn" -> {
                    List<Api.GroupMember> known = isAt(members, at, data.text("id")) ? List.of(members.remove(at)) : last;
                    if (event.text("type").equals("serving")) {
                        members.add(at, withKnownLoad(data.get("member").as(Api.GroupMember.class), known));
                    }
                }
                default -> { }
            }
        }
        return List.copyOf(members);
    }

    private static void applyLoads(List<Api.GroupMember> members, Json data) {
        if (data.flag("reset")) {
            members.replaceAll(each -> withLoad(each, new Load(0, 0, 0, Json.NULL, each.asOf(), NO_CALLS), each.expiresIn()));
        }
        update(members, data, (member, item) -> withLoad(member, item.as(Load.class), member.expiresIn()));
    }

    private static void update(List<Api.GroupMember> members, Json data,
            BiFunction<Api.GroupMember, Json, Api.GroupMember> change) {
        for (Json item : data.get("members").elements()) {
            int at = placeOf(members, item.text("id"));
            if (isAt(members, at, item.text("id")) && members.get(at).token() == item.number("token")) {
                members.set(at, change.apply(members.get(at), item));
            }
        }
    }

    private static Api.GroupMember withKnownLoad(Api.GroupMember to, List<Api.GroupMember> known) {
        int at = placeOf(known, to.id());
        if (!isAt(known, at, to.id()) || known.get(at).token() != to.token()) {
            return to;
        }
        Api.GroupMember from = known.get(at);
        return withLoad(to, loadOf(from, from.asOf()), from.expiresIn());
    }

    private static Api.GroupMember withHeartbeat(Api.GroupMember to, Heartbeat from) {
        return withLoad(to, loadOf(to, from.asOf()), from.expiresIn());
    }

    private static Load loadOf(Api.GroupMember member, String asOf) {
        return new Load(member.load(), member.inflight(), member.capacity(), member.metrics(), asOf, member.calls());
    }

    private static Api.GroupMember withLoad(Api.GroupMember to, Load from, Duration expiresIn) {
        return new Api.GroupMember(to.id(), to.state(), to.address(), to.weight(), to.zone(), to.version(), to.tags(), to.meta(),
                from.load(), to.health(), from.inflight(), from.capacity(), from.metrics(), from.asOf(), to.token(), to.lease(),
                expiresIn, to.ttl(), to.joined(), to.since(), to.eligible(), to.guarded(), to.leads(), to.probationUntil(),
                to.ejectedUntil(), to.flaps(), to.breaker(), to.halfOpenUntil(), from.calls(), to.sticky(), to.starting(),
                to.healthReason(), to.warning());
    }

    private static boolean isAt(List<Api.GroupMember> members, int at, String id) {
        return at < members.size() && members.get(at).id().equals(id);
    }

    /** Returns where the ID is or belongs. */
    private static int placeOf(List<Api.GroupMember> members, String id) {
        byte[] bytes = id.getBytes(UTF_8);
        int low = 0;
        int high = members.size();
        while (low < high) {
            int middle = (low + high) >>> 1;
            if (Arrays.compareUnsigned(bytes, members.get(middle).id().getBytes(UTF_8)) > 0) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return low;
    }
}
