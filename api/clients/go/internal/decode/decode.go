// Package decode reads responses with the same results as encoding/json, but in a single pass.
//
// It builds a decoder for each result type on first use. The decoder handles only what nodes normally send.
// For any other type or input, encoding/json starts over, so every error and partial result comes from encoding/json.
package decode

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"coordd/api"
)

// A decoder reads the next value into a target that has its zero value. It returns false to defer to encoding/json.
type decoder func(s *scanner, target reflect.Value) bool

var decoders sync.Map // It maps a reflect.Type to its decoder, which is nil for an unsupported type.

// Valid is equivalent to json.Valid.
func Valid(data []byte) bool {
	s := scanner{data: data}
	return s.skip() && s.atEnd() || json.Valid(data)
}

// Unmarshal is equivalent to json.Unmarshal.
func Unmarshal(data []byte, result any) error {
	if singlePass(data, result) {
		return nil
	}
	return json.Unmarshal(data, result)
}

// singlePass leaves the result unchanged if it returns false.
func singlePass(data []byte, result any) bool {
	pointer := reflect.ValueOf(result)
	if pointer.Kind() != reflect.Pointer || pointer.Elem().Kind() != reflect.Struct {
		return false
	}
	target := pointer.Elem()
	cached, found := decoders.Load(target.Type())
	if !found {
		cached, _ = decoders.LoadOrStore(target.Type(), decoderFor(target.Type(), nil))
	}
	read := cached.(decoder)
	if read == nil || !target.IsZero() {
		return false
	}
	if s := (&scanner{data: data}); read(s, target) && s.atEnd() {
		return true
	}
	target.SetZero()
	return false
}

func decoderFor(t reflect.Type, parents []reflect.Type) decoder {
	if t == reflect.TypeOf(json.RawMessage{}) {
		return readRaw
	}
	if slices.Contains(parents, t) {
		return nil
	}
	read := nonNullDecoder(t, append(parents, t))
	if read == nil {
		return nil
	}
	return func(s *scanner, target reflect.Value) bool {
		if s.peek() == 'n' {
			return s.literal("null")
		}
		return read(s, target)
	}
}

func nonNullDecoder(t reflect.Type, parents []reflect.Type) decoder {
	switch reflect.Zero(reflect.PointerTo(t)).Interface().(type) {
	case *string:
		return readString
	case *int, *int64:
		return readInteger
	case *bool:
		return readBool
	case *api.Bytes:
		return readBytes
	case *any, *float64, *time.Time, *map[string]string:
		return delegate
	}
	switch {
	case reflect.PointerTo(t).NumMethod() > 0: // The type may decode itself, and a user's method must not run twice.
	case t.Kind() == reflect.Struct:
		return structDecoder(t, parents)
	case t.Kind() == reflect.Slice:
		return sliceDecoder(decoderFor(t.Elem(), parents))
	case t.Kind() == reflect.Pointer && t.Name() == "":
		return pointerDecoder(decoderFor(t.Elem(), parents))
	}
	return nil
}

// fieldName returns the JSON name in lower case, or false if encoding/json has special rules for the field.
func fieldName(field reflect.StructField) (string, bool) {
	name := strings.TrimSuffix(field.Tag.Get("json"), ",omitempty")
	if name == "" {
		name = field.Name
	}
	special := strings.ContainsFunc(name, func(c rune) bool {
		return !(c == '_' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9')
	})
	return strings.ToLower(name), !special && field.IsExported() && !field.Anonymous
}

// needsFolding reports a byte with which a name could match a field that is spelled differently.
func needsFolding(c byte) bool { return c >= utf8.RuneSelf || 'A' <= c && c <= 'Z' }

func structDecoder(t reflect.Type, parents []reflect.Type) decoder {
	indexes, fields := map[string]int{}, make([]decoder, t.NumField())
	for i := range fields {
		name, ordinary := fieldName(t.Field(i))
		if _, ambiguous := indexes[name]; ambiguous || !ordinary {
			return nil
		}
		if indexes[name], fields[i] = i, decoderFor(t.Field(i).Type, parents); fields[i] == nil {
			return nil
		}
	}
	return func(s *scanner, target reflect.Value) bool {
		return s.sequence('{', '}', func() bool {
			name, escaped, ok := s.quoted()
			if !ok || escaped || !s.delimiter(':') {
				return false
			}
			i, known := indexes[string(name)]
			if !known {
				return !slices.ContainsFunc(name, needsFolding) && s.skip()
			}
			field := target.Field(i)
			return field.IsZero() && fields[i](s, field) // A repeated field would have to be merged.
		})
	}
}

func sliceDecoder(element decoder) decoder {
	if element == nil {
		return nil
	}
	return func(s *scanner, target reflect.Value) bool {
		target.Set(reflect.MakeSlice(target.Type(), 0, 0))
		return s.sequence('[', ']', func() bool {
			length := target.Len()
			target.Grow(1)
			target.SetLen(length + 1)
			return element(s, target.Index(length))
		})
	}
}

func pointerDecoder(element decoder) decoder {
	if element == nil {
		return nil
	}
	return func(s *scanner, target reflect.Value) bool {
		target.Set(reflect.New(target.Type().Elem()))
		return element(s, target.Elem())
	}
}

func readString(s *scanner, target reflect.Value) bool {
	text, ok := s.text()
	target.SetString(text)
	return ok
}

func readInteger(s *scanner, target reflect.Value) bool {
	raw, ok := s.raw()
	value, err := strconv.ParseInt(string(raw), 10, 64)
	target.SetInt(value)
	return ok && err == nil && !target.OverflowInt(value)
}

func readBool(s *scanner, target reflect.Value) bool {
	target.SetBool(s.literal("true"))
	return target.Bool() || s.literal("false")
}

func readBytes(s *scanner, target reflect.Value) bool {
	if !s.delimiter('{') {
		return readString(s, target)
	}
	if !s.literal(`"base64"`) || !s.delimiter(':') {
		return false
	}
	text, ok := s.text()
	value, err := base64.StdEncoding.DecodeString(text)
	target.SetString(string(value))
	return ok && err == nil && s.delimiter('}')
}

func readRaw(s *scanner, target reflect.Value) bool {
	raw, ok := s.raw()
	target.SetBytes(bytes.Clone(raw))
	return ok
}

// delegate passes one value of a rare type to encoding/json.
func delegate(s *scanner, target reflect.Value) bool {
	raw, ok := s.raw()
	return ok && json.Unmarshal(raw, target.Addr().Interface()) == nil
}
