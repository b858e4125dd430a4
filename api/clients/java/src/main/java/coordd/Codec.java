package coordd;

import java.lang.reflect.Array;
import java.lang.reflect.Constructor;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.lang.reflect.WildcardType;
import java.math.BigDecimal;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.OffsetDateTime;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.LinkedList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Converts between Java values and JSON trees, in the format that all libraries use for named tasks. */
final class Codec {
    /** It decodes a missing primitive as zero, as {@link Json#as} specifies. */
    static final Codec LENIENT = new Codec(false);
    static final Codec STRICT = new Codec(true);

    private static final int MAX_EXPONENT = 10_000;
    private static final ClassValue<Shape> SHAPES = new ClassValue<>() {
        @Override
        protected Shape computeValue(Class<?> type) {
            return shapeOf(type);
        }
    };

    private final boolean strict;

    private record Field(String name, Type type, Method accessor) {}

    private record Shape(List<Field> fields, Constructor<?> constructor) {}

    private Codec(boolean strict) {
        this.strict = strict;
    }

    private static Shape shapeOf(Class<?> type) {
        List<Field> fields = new ArrayList<>();
        List<Class<?>> parameters = new ArrayList<>();
        for (RecordComponent component : type.getRecordComponents()) {
            JsonName name = component.getAnnotation(JsonName.class);
            Method accessor = component.getAccessor();
            accessor.trySetAccessible();
            fields.add(new Field(name == null ? component.getName() : name.value(), component.getGenericType(), accessor));
            parameters.add(component.getType());
        }
        Constructor<?> constructor = reflect(() -> type.getDeclaredConstructor(parameters.toArray(new Class<?>[0])));
        constructor.trySetAccessible();
        return new Shape(fields, constructor);
    }

    private static <T> T reflect(Callable<T> access) {
        try {
            return access.call();
        } catch (Exception e) {
            throw new IllegalArgumentException(e instanceof InvocationTargetException ? e.getCause() : e);
        }
    }

    static Object encode(Object value, int depth) {
        if (value == null || value instanceof String || value instanceof Long || value instanceof Boolean
                || value instanceof JsonParser.Decimal) {
            return value;
        } else if (value instanceof Json json) {
            return json.tree;
        } else if (depth > Json.MAX_DEPTH) {
            throw new IllegalArgumentException("a value is nested too deeply for JSON, or contains itself");
        } else if (value instanceof Map<?, ?> map) {
            // The order of Map.of differs between JVMs, but a request that is repeated with its idempotency key must not.
            Map<String, Object> fields = map instanceof LinkedHashMap ? new LinkedHashMap<>() : new TreeMap<>();
            map.forEach((key, item) -> fields.put(encodeKey(key, depth + 1), encode(item, depth + 1)));
            return fields;
        } else if (value instanceof Record) {
            Map<String, Object> fields = new LinkedHashMap<>();
            for (Field field : SHAPES.get(value.getClass()).fields) {
                fields.put(field.name, encode(reflect(() -> field.accessor.invoke(value)), depth + 1));
            }
            return fields;
        } else if (value instanceof Collection<?> items) {
            return items.stream().map(item -> encode(item, depth + 1)).toList();
        } else if (value.getClass().isArray() && !(value instanceof byte[])) {
            return IntStream.range(0, Array.getLength(value)).mapToObj(i -> encode(Array.get(value, i), depth + 1)).toList();
        }
        return value instanceof Optional<?> optional ? encode(optional.orElse(null), depth) : encodeScalar(value);
    }

    private static String encodeKey(Object key, int depth) {
        Object encoded = encode(key, depth);
        if (encoded instanceof String || encoded instanceof Long) {
            return encoded.toString();
        }
        throw new IllegalArgumentException("the key of a map must be a string or an integer in JSON, but it is " + key);
    }

    private static Object encodeScalar(Object value) {
        if (value instanceof Number number) {
            if ((value instanceof Double || value instanceof Float) && !Double.isFinite(number.doubleValue())) {
                throw new IllegalArgumentException("JSON cannot represent " + value);
            }
            return JsonParser.parse(value.toString());
        } else if (value instanceof byte[] bytes) {
            return Base64.getEncoder().encodeToString(bytes);
        } else if (value instanceof Bytes bytes) {
            return Map.of("base64", encodeScalar(bytes.content));
        } else if (value instanceof Enum<?> constant) {
            return constant.name();
        } else if (value instanceof OffsetDateTime time) {
            return DateTimeFormatter.ISO_OFFSET_DATE_TIME.format(time);
        } else if (value instanceof Instant || value instanceof LocalDate || value instanceof Duration || value instanceof UUID) {
            return value.toString();
        }
        throw new IllegalArgumentException(
                "cannot convert " + value.getClass().getName() + " to JSON; use a record, a map or Json.parse");
    }

    Object decode(Object tree, Type type) {
        Class<?> raw = rawType(type);
        if (raw == Json.class) {
            return new Json(tree);
        } else if (raw == Optional.class) {
            return Optional.ofNullable(decode(tree, argument(type, 0)));
        } else if (tree == null && strict && raw.isPrimitive()) {
            throw mismatch("a missing or null value", raw);
        } else if (tree == null || raw == Void.class) {
            return raw.isPrimitive() ? Array.get(Array.newInstance(raw, 1), 0) : null;
        } else if (tree instanceof Map<?, ?> fields) {
            return decodeObject(fields, raw, type);
        } else if (tree instanceof List<?> items) {
            return decodeArray(items, raw, type);
        } else if (tree instanceof Boolean && raw == boolean.class || tree instanceof Long && raw == long.class
                || raw.isInstance(tree) && !(tree instanceof JsonParser.Decimal)) {
            return tree;
        } else if (tree instanceof Boolean) {
            throw mismatch("a boolean", raw);
        }
        try {
            return tree instanceof String text ? decodeString(text, raw) : decodeNumber(new BigDecimal(tree.toString()), raw);
        } catch (ArithmeticException | DateTimeException e) {
            throw new IllegalArgumentException("invalid " + raw.getSimpleName() + ": " + e.getMessage(), e);
        }
    }

    private static Class<?> rawType(Type type) {
        if (type instanceof Class<?> plain) {
            return plain;
        } else if (type instanceof WildcardType wildcard) {
            return rawType(wildcard.getUpperBounds()[0]);
        } else if (type instanceof ParameterizedType generic) {
            return rawType(generic.getRawType());
        }
        throw new IllegalArgumentException("cannot convert JSON to the generic type " + type + "; declare a concrete type");
    }

    private static Type argument(Type type, int index) {
        return type instanceof ParameterizedType generic ? generic.getActualTypeArguments()[index] : Object.class;
    }

    private static IllegalArgumentException mismatch(String found, Class<?> type) {
        return new IllegalArgumentException("cannot convert " + found + " to " + type.getTypeName());
    }

    private Object decodeObject(Map<?, ?> fields, Class<?> raw, Type type) {
        if (raw.isRecord()) {
            Shape shape = SHAPES.get(raw);
            Object[] values = new Object[shape.fields.size()];
            Arrays.setAll(values, i -> decodeField(fields, shape.fields.get(i)));
            return reflect(() -> shape.constructor.newInstance(values));
        } else if (raw == Bytes.class && fields.get("base64") instanceof String text) {
            return Bytes.of(Base64.getDecoder().decode(text));
        }
        Map<Object, Object> map = newMap(raw, type);
        if (!raw.isInstance(map)) {
            throw mismatch("an object", raw);
        }
        Class<?> keyType = rawType(argument(type, 0));
        boolean numeric = Number.class.isAssignableFrom(keyType);
        fields.forEach((key, item) ->
                map.put(decode(numeric ? JsonParser.parse((String) key) : key, keyType), decode(item, argument(type, 1))));
        return map;
    }

    private Object decodeField(Map<?, ?> fields, Field field) {
        Object tree = fields.get(field.name);
        try {
            Object value = decode(tree, field.type);
            boolean inMilliseconds = field.name.endsWith("_ms") && !(tree instanceof String);
            return inMilliseconds && value instanceof Duration duration ? duration.dividedBy(1000) : value;
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(field.name + ": " + e.getMessage(), e);
        }
    }

    private Object decodeArray(List<?> items, Class<?> raw, Type type) {
        if (raw.isArray()) {
            Object array = Array.newInstance(raw.getComponentType(), items.size());
            for (int i = 0; i < items.size(); i++) {
                Array.set(array, i, decode(items.get(i), raw.getComponentType()));
            }
            return array;
        }
        Collection<Object> decoded = newCollection(raw, type);
        if (!raw.isInstance(decoded)) {
            throw mismatch("an array", raw);
        } else if ((decoded instanceof TreeSet || decoded instanceof EnumSet) && items.stream().anyMatch(item -> item == null)) {
            throw mismatch("an array with null", raw);
        }
        items.forEach(item -> decoded.add(decode(item, argument(type, 0))));
        return decoded;
    }

    @SuppressWarnings({"unchecked", "rawtypes"}) // The class of the enum is known only at run time.
    private static Map<Object, Object> newMap(Class<?> raw, Type type) {
        if (raw == EnumMap.class && argument(type, 0) instanceof Class keys && keys.isEnum()) {
            return new EnumMap(keys);
        }
        return SortedMap.class.isAssignableFrom(raw) && isOrdered(type) ? new TreeMap<>() : new LinkedHashMap<>();
    }

    @SuppressWarnings({"unchecked", "rawtypes"})
    private static Collection<Object> newCollection(Class<?> raw, Type type) {
        if (raw == EnumSet.class && argument(type, 0) instanceof Class items && items.isEnum()) {
            return EnumSet.noneOf(items);
        } else if (Set.class.isAssignableFrom(raw)) {
            return SortedSet.class.isAssignableFrom(raw) && isOrdered(type) ? new TreeSet<>() : new LinkedHashSet<>();
        }
        return Queue.class.isAssignableFrom(raw) ? new LinkedList<>() : new ArrayList<>();
    }

    private static boolean isOrdered(Type container) {
        return Comparable.class.isAssignableFrom(rawType(argument(container, 0)));
    }

    private static Object decodeString(String text, Class<?> type) {
        if (type == Bytes.class) {
            return Bytes.of(text);
        } else if (type.isEnum()) {
            return Stream.of(type.getEnumConstants()).filter(each -> ((Enum<?>) each).name().equals(text)).findFirst()
                    .orElseThrow(() -> mismatch('"' + text + '"', type));
        }
        return switch (type.getTypeName()) {
            case "byte[]" -> Base64.getDecoder().decode(text);
            case "java.math.BigDecimal" -> new BigDecimal(text);
            case "java.time.Duration" -> Duration.parse(text);
            case "java.time.Instant" -> OffsetDateTime.parse(text).toInstant();
            case "java.time.LocalDate" -> LocalDate.parse(text);
            case "java.time.OffsetDateTime" -> OffsetDateTime.parse(text);
            case "java.util.UUID" -> UUID.fromString(text);
            default -> throw mismatch("a string", type);
        };
    }

    private static Object decodeNumber(BigDecimal number, Class<?> type) {
        if (Math.abs((long) number.scale()) > MAX_EXPONENT) {
            throw new ArithmeticException("the exponent is out of range");
        }
        return switch (type.getTypeName()) {
            case "long", "java.lang.Long" -> number.longValueExact();
            case "int", "java.lang.Integer" -> number.intValueExact();
            case "short", "java.lang.Short" -> number.shortValueExact();
            case "byte", "java.lang.Byte" -> number.byteValueExact();
            case "double", "java.lang.Double" -> number.doubleValue();
            case "float", "java.lang.Float" -> number.floatValue();
            case "java.time.Duration" -> Duration.ofSeconds(number.toBigInteger().longValueExact(),
                    Math.round(number.remainder(BigDecimal.ONE).doubleValue() * Clock.SECOND));
            case "java.math.BigInteger" -> number.toBigIntegerExact();
            case "java.math.BigDecimal", "java.lang.Number", "java.lang.Object" -> number;
            default -> throw mismatch("a number", type);
        };
    }
}
