package coordd;

import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** An immutable JSON value. Numbers keep all their digits. A conversion that fails throws IllegalArgumentException. */
public final class Json {
    static final Json NULL = new Json(null);
    static final int MAX_DEPTH = 200;

    /** Null, or a Boolean, String, Long, JsonParser.Decimal, List or Map of those. */
    final Object tree;

    Json(Object tree) {
        this.tree = tree;
    }

    /** Parses JSON text, such as the output of another JSON library. */
    public static Json parse(String text) {
        return new Json(JsonParser.parse(text));
    }

    /** Converts null, a string, number, boolean, enum, time, UUID or byte array, or a record, collection or map of those. */
    public static Json of(Object value) {
        return new Json(Codec.encode(value, 0));
    }

    /** Converts this value to a type that {@link #of} accepts. Unknown fields are ignored, and missing ones are null or zero. */
    @SuppressWarnings("unchecked") // Class.cast rejects the classes of primitive types.
    public <T> T as(Class<T> type) {
        return (T) Codec.LENIENT.decode(tree, type);
    }

    /** Returns a field, or JSON null if there is no such field. */
    public Json get(String name) {
        return tree instanceof Map<?, ?> fields ? new Json(fields.get(name)) : NULL;
    }

    /** Returns the elements of an array. Other values have none. */
    public List<Json> elements() {
        return tree instanceof List<?> items ? items.stream().map(Json::new).toList() : List.of();
    }

    /** Returns whether this value is JSON null. */
    public boolean isNull() {
        return tree == null;
    }

    String text(String name) {
        return get(name).tree instanceof String text ? text : "";
    }

    long number(String name) {
        return get(name).tree instanceof Long number ? number : 0;
    }

    boolean flag(String name) {
        return Boolean.TRUE.equals(get(name).tree);
    }

    /** Returns the JSON text. */
    @Override
    public String toString() {
        StringBuilder out = new StringBuilder(128);
        write(tree, out);
        return out.toString();
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Json json && Objects.equals(tree, json.tree);
    }

    @Override
    public int hashCode() {
        return Objects.hashCode(tree);
    }

    private static void write(Object value, StringBuilder out) {
        String separator = "";
        if (value instanceof String text) {
            quote(text, out);
        } else if (value instanceof Map<?, ?> fields) {
            out.append('{');
            for (Map.Entry<?, ?> field : fields.entrySet()) {
                quote((String) field.getKey(), out.append(separator));
                write(field.getValue(), out.append(':'));
                separator = ",";
            }
            out.append('}');
        } else if (value instanceof List<?> items) {
            out.append('[');
            for (Object item : items) {
                write(item, out.append(separator));
                separator = ",";
            }
            out.append(']');
        } else {
            out.append(value);
        }
    }

    private static void quote(String text, StringBuilder out) {
        out.append('"');
        for (int at = 0; at < text.length();) {
            int point = text.codePointAt(at);
            at += Character.charCount(point);
            if (point >= ' ' && point != '"' && point != '\\' && (point < 0xd800 || point > 0xdfff)) {
                out.appendCodePoint(point);
            } else if (JsonParser.UNESCAPED.indexOf(point) >= 0) {
                out.append('\\').append(JsonParser.ESCAPED.charAt(JsonParser.UNESCAPED.indexOf(point)));
            } else {
                out.append("\\u").append(HexFormat.of().toHexDigits((char) point));
            }
        }
        out.append('"');
    }
}
