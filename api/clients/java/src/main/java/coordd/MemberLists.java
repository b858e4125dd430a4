package coordd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Updates immutable lists of members. Like a node, it orders them by the UTF-8 bytes of their IDs. */
final class MemberLists {
    private MemberLists() {}

    static List<Api.GroupMember> apply(List<Api.GroupMember> last, List<Json> events) {
        List<Api.GroupMember> members = new ArrayList<>(last);
        for (Json event : events) {
            String type = event.text("type");
            String id = event.get("data").text("id");
            int at = placeOf(members, id);
            if (type.equals("list")) {
                members.clear();
            } else if ((type.equals("serving") || type.equals("withdrawn")) && isAt(members, at, id)) {
                members.remove(at);
            }
            if (type.equals("serving")) {
                members.add(at, withLoad(event.get("data").get("member").as(Api.GroupMember.class), last));
            }
        }
        return List.copyOf(members);
    }

    /** Adds the fields that only the Raft leader knows, if {@code reported} has them. */
    static Api.GroupMember withLoad(Api.GroupMember to, List<Api.GroupMember> reported) {
        int at = placeOf(reported, to.id());
        if (!isAt(reported, at, to.id()) || reported.get(at).token() != to.token()) {
            return to;
        }
        Api.GroupMember from = reported.get(at);
        return new Api.GroupMember(to.id(), to.state(), to.address(), to.weight(), to.zone(), to.version(), to.tags(), to.meta(),
                from.load(), to.health(), from.inflight(), from.capacity(), from.metrics(), from.asOf(), to.token(), to.lease(),
                from.expiresIn(), to.ttl(), to.joined(), to.since(), to.eligible(), to.guarded(), to.leads(), to.probationUntil(),
                to.ejectedUntil(), to.flaps(), to.breaker(), to.halfOpenUntil(), from.calls(), to.sticky(), to.starting(),
                to.warning());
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
