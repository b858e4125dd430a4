package coordd;

import java.time.Duration;
import java.util.List;
import java.util.function.DoubleSupplier;
import java.util.function.Supplier;

/** The immutable settings of a group member. */
public final class MemberOptions extends Arguments<MemberOptions> {
    DoubleSupplier load;
    Supplier<String> health;
    Long maxStall;
    boolean rejoin = true;
    boolean joinsLater;

    private MemberOptions() {}

    /** Returns the default settings. */
    public static MemberOptions defaults() {
        return new MemberOptions();
    }

    /** Sets the address at which other programs reach this member. */
    public MemberOptions address(String address) {
        return with("address", address);
    }

    /** Sets the zone, which callers can prefer when they pick a member. */
    public MemberOptions zone(String zone) {
        return with("zone", zone);
    }

    /** Sets the version of the program that other clients see. */
    public MemberOptions version(String version) {
        return with("version", version);
    }

    /** Sets the tags by which callers can filter the members. */
    public MemberOptions tags(String... tags) {
        return with("tags", List.of(tags));
    }

    /** Sets a JSON value that other clients see. */
    public MemberOptions meta(Object meta) {
        return with("meta", Json.of(meta));
    }

    /** Sets the member's share of the calls and shards, relative to the other members. */
    public MemberOptions weight(int weight) {
        return with("weight", weight);
    }

    /** Sets how long the membership lasts without a heartbeat (default: that of the group). */
    public MemberOptions ttl(Duration ttl) {
        return with("ttl", ttl);
    }

    /** Fails with the code {@code member_alive} instead of replacing a member that has the same ID. */
    public MemberOptions rejectIfAlive() {
        return with("on_conflict", "reject");
    }

    /** Declares that a member with the same ID has stopped, so its shards and leadership pass on without a wait. */
    public MemberOptions takeover() {
        return with("on_conflict", "takeover");
    }

    /** Treats a membership that may expire as lost, instead of joining again. */
    public MemberOptions noRejoin() {
        MemberOptions copy = copy();
        copy.rejoin = false;
        return copy;
    }

    /** Makes the join return immediately. The member joins in the background, however long the cluster is down. */
    public MemberOptions joinLater() {
        MemberOptions copy = copy();
        copy.joinsLater = true;
        return copy;
    }

    /** Sets how long heartbeats continue, with the health "fail", while the load or health function blocks (default: 3 TTLs). */
    public MemberOptions maxStall(Duration limit) {
        MemberOptions copy = copy();
        copy.maxStall = Clock.nanos(limit);
        return copy;
    }

    /** Sends this function's result with the heartbeats. It is called from another thread. */
    public MemberOptions load(DoubleSupplier function) {
        MemberOptions copy = copy();
        copy.load = function;
        return copy;
    }

    /** Like {@link #load}, but also called before each join. It returns "pass", "warn" or "fail". An exception means "fail". */
    public MemberOptions health(Supplier<String> function) {
        MemberOptions copy = copy();
        copy.health = function;
        return copy;
    }
}
