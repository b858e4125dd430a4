package coordd;

/** The immutable settings of a candidate. */
public final class LeadOptions extends GrantOptions<LeadOptions> {
    private LeadOptions() {}

    /** Returns the default settings. */
    public static LeadOptions defaults() {
        return new LeadOptions();
    }

    /** Sets the name of this process (default: HOSTNAME:PID). */
    public LeadOptions candidate(String candidate) {
        return with("candidate", candidate);
    }

    /** Sets a JSON value that other clients can read while this candidate leads. */
    public LeadOptions value(Object value) {
        return with("value", Json.of(value));
    }

    /** Asks a leader that has a lower priority to resign, and waits until its term has ended. */
    public LeadOptions askToYield() {
        return with("ask_to_yield", true);
    }

    /** Ends the term of a leader that has a lower priority, and waits until that leader has stopped. */
    public LeadOptions preempt() {
        return with("preempt", true);
    }

    /** With {@link #preempt}, does not wait for the former leader, which must have stopped or fence its writes. */
    public LeadOptions assumeDead() {
        return with("assume_dead", true);
    }
}
