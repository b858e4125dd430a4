package coordd

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// decodeArguments fails where encoding/json would leave a zero in place of a missing or null argument.
func decodeArguments(data json.RawMessage, arguments any) error {
	var tree any
	if err := either(decodeExactly(data, &tree), decodeExactly(data, arguments)); err != nil {
		return err
	}
	return checkPresent(reflect.TypeOf(arguments).Elem(), tree, "args")
}

func checkPresent(t reflect.Type, tree any, path string) (err error) {
	kind := t.Kind()
	if kind == reflect.Interface || tree == nil && (kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map) {
		return nil
	}
	switch zero := reflect.New(t).Interface(); zero.(type) {
	case json.Unmarshaler, encoding.TextUnmarshaler:
		if tree != nil || encodesAsNull(zero) {
			return nil
		}
		kind = reflect.Invalid // The type's fields are not those of its JSON form.
	}
	items, _ := tree.([]any)
	fields, _ := tree.(map[string]any)
	switch kind {
	case reflect.Pointer:
		return checkPresent(t.Elem(), tree, path)
	case reflect.Struct:
		return checkFields(t, fields, path)
	case reflect.Map:
		for key, item := range fields {
			err = either(err, checkPresent(t.Elem(), item, path+"."+key))
		}
	case reflect.Array:
		items = append(items, make([]any, t.Len())...)[:t.Len()]
		fallthrough
	case reflect.Slice:
		for i := 0; i < len(items) && err == nil; i++ {
			err = checkPresent(t.Elem(), items[i], fmt.Sprintf("%s[%d]", path, i))
		}
	default:
		if tree == nil {
			err = fmt.Errorf("%s is missing or null", path)
		}
	}
	return err
}

// encodesAsNull recognizes the zero value of a nullable type, such as uuid.NullUUID.
func encodesAsNull(value any) bool {
	encoded, _ := json.Marshal(value)
	return string(encoded) == "null"
}

func checkFields(t reflect.Type, fields map[string]any, path string) error {
	for _, field := range reflect.VisibleFields(t) {
		ignored := !field.IsExported() || field.Tag.Get("json") == "-" || isInlined(field)
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		optional := strings.Contains(options, "omitempty") || strings.Contains(options, "omitzero")
		for depth := 1; depth < len(field.Index); depth++ {
			outer := t.FieldByIndex(field.Index[:depth])
			ignored, optional = ignored || !isInlined(outer), optional || outer.Type.Kind() == reflect.Pointer
		}
		name = either(name, field.Name)
		if value := fieldOf(fields, name); !ignored && (value != nil || !optional) {
			if err := checkPresent(field.Type, value, path+"."+name); err != nil {
				return err
			}
		}
	}
	return nil
}

// isInlined reports whether encoding/json treats the fields of an embedded struct as those of the outer struct.
func isInlined(field reflect.StructField) bool {
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return field.Anonymous && name == "" && t.Kind() == reflect.Struct
}

// fieldOf prefers an exact match but ignores the case, as encoding/json does.
func fieldOf(fields map[string]any, name string) any {
	if value, found := fields[name]; found {
		return value
	}
	for key, value := range fields {
		if strings.EqualFold(key, name) {
			return value
		}
	}
	return nil
}
