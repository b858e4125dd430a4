package coordd;

/** Another client holds the lock, leads the election, or runs the work of {@link Client#once}. */
public final class HeldException extends RefusedException {
    private static final long serialVersionUID = 1;

    HeldException(Json body) {
        super(423, body);
    }

    /** Returns the owner of the lock or work, the leading candidate, or an empty string if the node reported none. */
    public String holder() {
        Json body = body();
        if (hasCode("once_held")) {
            return body.text("owner");
        }
        return body.get("holder").isNull() ? body.get("leader").text("candidate") : body.get("holder").text("owner");
    }
}
