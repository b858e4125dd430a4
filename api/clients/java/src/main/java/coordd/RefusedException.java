package coordd;

/** The cluster rejected the request and changed nothing. */
public class RefusedException extends CoorddException {
    private static final long serialVersionUID = 1;

    private final int status;
    private final String code;
    private final String body;

    RefusedException(int status, Json body) {
        this(status, body, "");
    }

    RefusedException(int status, Json body, String advice) {
        super(describe(status, body) + advice);
        this.status = status;
        this.code = body.text("code");
        this.body = body.toString();
    }

    static String describe(int status, Json body) {
        return body.text("detail") + " (" + status + " " + body.text("code") + ")";
    }

    /** Returns the HTTP status. */
    public int status() {
        return status;
    }

    /** Returns the error code, such as {@code precondition_failed}. */
    public String code() {
        return code;
    }

    /** Returns the whole response, which may have more fields. */
    public Json body() {
        return Json.parse(body);
    }
}
