package coordd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"coordd/api"
)

// A duration is encoded in whole milliseconds, rounded up.
type duration time.Duration

func (d duration) String() string {
	return strconv.FormatInt(int64((time.Duration(d)+time.Millisecond-1)/time.Millisecond), 10) + "ms"
}

func (d duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// binary is a key or value that a JSON string might not be able to hold.
type binary struct {
	Base64 []byte `json:"base64"`
}

// document is a user's JSON value, such as a payload. Its contents are encoded without any conversion.
type document struct{ value any }

func (d document) MarshalJSON() ([]byte, error) { return encodeJSON(d.value) }

// encodeJSON does not escape HTML characters, because that would count against the limits on sizes.
func encodeJSON(value any) ([]byte, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSuffix(buffer.Bytes(), []byte("\n")), err
}

// withoutZeros removes the options that the caller has not set.
func withoutZeros(arguments api.Args) api.Args {
	for name, value := range arguments {
		if value == nil || reflect.ValueOf(value).IsZero() {
			delete(arguments, name)
		}
	}
	return arguments
}

type argumentTag struct {
	name     string
	optional bool
}

var argumentTags sync.Map // It caches the results of tagsOf.

func tagsOf(record reflect.Type) []argumentTag {
	if tags, found := argumentTags.Load(record); found {
		return tags.([]argumentTag)
	}
	tags := make([]argumentTag, record.NumField())
	for i := range tags {
		tags[i].name, tags[i].optional = strings.CutSuffix(record.Field(i).Tag.Get("json"), ",omitempty")
	}
	argumentTags.Store(record, tags)
	return tags
}

var selectorType = reflect.TypeOf((*api.Selector)(nil)).Elem()

// argumentsOf returns the fields of a generated struct.
func argumentsOf(record any) api.Args {
	if arguments, untyped := record.(api.Args); untyped {
		return arguments
	}
	value, arguments := reflect.Indirect(reflect.ValueOf(record)), api.Args{}
	if value.Kind() != reflect.Struct {
		return arguments
	}
	for i, tag := range tagsOf(value.Type()) {
		switch field := value.Field(i); {
		case tag.name == "" || tag.optional && field.IsZero():
		case field.Kind() == reflect.Interface && field.Type() != selectorType:
			arguments[tag.name] = document{field.Interface()}
		default:
			arguments[tag.name] = field.Interface()
		}
	}
	return arguments
}

// convertAll returns a copy of the arguments in the form in which they are encoded.
func convertAll(arguments api.Args) (converted api.Args, err error) {
	converted = make(api.Args, len(arguments))
	for name, value := range arguments {
		if converted[name], err = convert(value); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return converted, nil
}

func convert(value any) (any, error) {
	switch value := value.(type) {
	case nil, bool, int, int64, document, json.RawMessage, time.Time:
		return value, nil
	case time.Duration:
		if value < 0 {
			return nil, fmt.Errorf("the duration %v is negative", value)
		}
		return duration(min(value, never)), nil
	case string:
		if utf8.ValidString(value) {
			return value, nil
		}
		return binary{[]byte(value)}, nil
	case api.Bytes:
		return convert(string(value))
	case []byte:
		return binary{append([]byte{}, value...)}, nil
	case api.Args:
		return convertAll(value)
	}
	switch reflected := reflect.ValueOf(value); {
	case reflected.Kind() == reflect.Pointer && !reflected.IsNil():
		if element := reflected.Elem(); element.Kind() != reflect.Struct || generated(element) {
			return convert(element.Interface())
		}
	case reflected.Kind() == reflect.Slice:
		return convertList(reflected)
	case reflected.Kind() == reflect.Struct && generated(reflected):
		arguments := argumentsOf(value)
		if step, ok := value.(api.Step); ok {
			arguments["op"] = step.OperationName()
		}
		if put, ok := value.(api.KvPutArgs); ok && put.Value == nil && (put.IgnoreValue == nil || !*put.IgnoreValue) {
			arguments["value"] = "" // A nil slice is an empty value, but a node rejects a step that omits its value.
		}
		return convertAll(arguments)
	}
	return value, nil
}

func generated(value reflect.Value) bool {
	return value.Type().PkgPath() == reflect.TypeOf(api.Args{}).PkgPath()
}

func convertList(list reflect.Value) (items []any, err error) {
	items = make([]any, list.Len())
	for i := range items {
		if items[i], err = convert(list.Index(i).Interface()); err != nil {
			return nil, err
		}
	}
	return items, nil
}

// plainText returns a converted argument as it appears in a path, a query or a raw body.
// It returns false for a value that only JSON can express.
func plainText(value any) (string, bool) {
	switch value := value.(type) {
	case nil:
		return "", false
	case string:
		return value, true
	case binary:
		return string(value.Base64), true
	case duration:
		return value.String(), true
	case time.Time:
		return value.Format(time.RFC3339Nano), true
	case []any:
		items := make([]string, len(value))
		for i, item := range value {
			text, ok := plainText(item)
			if items[i] = text; !ok || strings.Contains(text, ",") || text != strings.TrimSpace(text) {
				return "", false
			}
		}
		return strings.Join(items, ","), true
	}
	if reflected := reflect.ValueOf(value); reflected.Kind() == reflect.String {
		return reflected.String(), true
	}
	text, err := encodeJSON(value)
	return string(text), err == nil
}
