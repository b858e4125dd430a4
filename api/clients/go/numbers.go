package coordd

import (
	"bytes"
	"encoding/json"
	"math"
	"reflect"
	"strings"
)

// decodeExactly stores a number in an interface value as a json.Number, because a float64 would round large integers.
func decodeExactly(data json.RawMessage, value any) error {
	if len(data) == 0 {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	return decoder.Decode(value)
}

// unmarshal is like json.Unmarshal, but stores an integer of 2^53 or more in an interface value as a json.Number.
func unmarshal(data []byte, value any) error {
	if !hasLongNumber(data) {
		return json.Unmarshal(data, value)
	}
	err := decodeExactly(data, value)
	restoreFloats(reflect.ValueOf(value), map[any]bool{})
	return err
}

// hasLongNumber reports whether the text has as many consecutive digits as 2^53.
func hasLongNumber(data []byte) bool {
	digits := 0
	for _, each := range data {
		if each < '0' || each > '9' {
			digits = 0
		} else if digits++; digits == 16 {
			return true
		}
	}
	return false
}

// restoreFloats replaces each json.Number in an interface value by a float64, unless that could round an integer.
func restoreFloats(v reflect.Value, seen map[any]bool) {
	if !v.IsValid() || reflect.PointerTo(v.Type()).Implements(reflect.TypeOf((*json.Unmarshaler)(nil)).Elem()) {
		return
	}
	switch v.Kind() {
	case reflect.Interface:
		if !v.CanSet() {
			return
		}
		if number, ok := v.Interface().(json.Number); !ok {
			restoreFloats(v.Elem(), seen)
		} else if f, err := number.Float64(); err == nil && v.NumMethod() == 0 && !isLargeInteger(number, f) {
			v.Set(reflect.ValueOf(f))
		}
	case reflect.Pointer:
		if key := [2]any{v.Type(), v.UnsafePointer()}; !seen[key] { // The caller's value may be cyclic.
			seen[key] = true
			restoreFloats(v.Elem(), seen)
		}
	case reflect.Struct:
		for i := 0; i < v.NumField(); i++ {
			if field := v.Type().Field(i); (field.IsExported() || isInlined(field)) && field.Tag.Get("json") != "-" {
				restoreFloats(v.Field(i), seen)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len(); i++ {
			restoreFloats(v.Index(i), seen)
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			item := reflect.New(v.Type().Elem()).Elem()
			item.Set(v.MapIndex(key))
			restoreFloats(item, seen)
			v.SetMapIndex(key, item)
		}
	}
}

func isLargeInteger(number json.Number, value float64) bool {
	return math.Abs(value) >= 1<<53 && !strings.ContainsAny(string(number), ".eE")
}
