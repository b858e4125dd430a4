package coordd;

/** What a request is to the {@link Choice} of its node. A stream counts as a wait. */
enum Purpose {
    CALL, WAIT, RENEWAL, RELEASE, PROBE;

    boolean followsRenewals() {
        return this == RENEWAL || this == RELEASE;
    }
}
