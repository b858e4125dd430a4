package decode

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand"
	"reflect"
	"strings"
	"testing"
	"time"

	"coordd/api"
)

var seeds = flag.Int64("seeds", 400, "number of random responses for each type")

// The fast path must handle the ordinary responses of these types.
var supported = []any{
	api.KvEntry{}, api.KvPutResult{}, api.ClaimedTask{}, api.TaskFinished{}, api.Txn{}, api.LockItem{}, api.QueueItem{},
	struct{ Key api.Bytes }{},
	struct{ Size int }{},
	struct{ Tasks []json.RawMessage }{},
	struct{ Locks []*struct{ Name, Key string } }{},
	struct{ Data *json.RawMessage }{},
	struct{ Yield any }{},
	struct{ Load *float64 }{},
	struct{ Flags [][]bool }{},
}

type counting struct{ Calls int }

func (c *counting) UnmarshalJSON([]byte) error {
	c.Calls++
	return nil
}

type recursive struct{ Next *recursive }

// Users can pass any type to Client.Call.
var unsupported = []any{
	counting{}, recursive{}, map[string]string{}, "",
	struct{ Items []counting }{},
	struct{ api.KvPrev }{},
	struct{ Key, hidden string }{},
	struct{ Key, KEY string }{},
	struct{ Value []byte }{},
	struct{ Size json.Number }{},
	struct {
		Size int `json:"size,string"`
	}{},
	struct {
		Key string `json:"-"`
	}{},
}

var (
	texts    = []string{`""`, `"a/b"`, `"é😀"`, `"\"\\\/\b\f\n\r\t"`, `"\u00e9\uD83D\ude00\u0000"`, `"\ud800"`, "\"\xff\x7f\"", `"}],"`}
	integers = []string{"0", "-0", "7", "-12", "2147483647"}
	values   = []string{
		"null", "true", "false", "1.5", "-2E+3", "1e-2", "[]", "{}", `[1, {"A\n": [null]}]`, `"x"`, "9007199254740993",
		"9223372036854775807", "9223372036854775808", "-9223372036854775808", "-9223372036854775809",
	}
	oddities = []string{
		"", "01", "-", "+1", "1.", ".5", "1e", "1e999", "1_0", "nul", "truefalse", "[1,]", "[,]", "[1 2]", `{"a"}`, `{"a":1,}`,
		`"\x"`, `"\u123"`, "\"\n\"", `{"base64":"A"}`, `{"base64":null}`, `{"BASE64":"QQ=="}`, `{"base64":"QQ==","a":1}`,
	}
)

// A generator writes responses. An unusual one also has wrong types, syntax errors, and repeated or respelled fields.
type generator struct {
	*rand.Rand
	unusual bool
}

func (g generator) pick(choices ...string) string { return choices[g.Intn(len(choices))] }
func (g generator) deviates() bool                { return g.unusual && g.Intn(10) == 0 }
func (g generator) pad(text string) string {
	return g.pick("", "", " ") + text + g.pick("", "", "\r\n\t")
}

func (g generator) value(t reflect.Type) string {
	if g.deviates() {
		return g.pick(g.pick(values...), g.pick(oddities...))
	}
	if g.Intn(10) == 0 {
		return "null"
	}
	switch reflect.Zero(t).Interface().(type) {
	case string:
		return g.pick(texts...)
	case api.Bytes:
		return g.pick(g.pick(texts...), `{"base64":"/wA="}`, `{ "base64" : "" }`)
	case bool:
		return g.pick("true", "false")
	case time.Time:
		return g.pick(`"2030-01-02T03:04:05.678Z"`, `"2030-01-02T03:04:05+02:00"`)
	case map[string]string:
		return "{" + g.pick(texts...) + ":" + g.pick(texts...) + "}"
	case nil, json.RawMessage:
		return g.pick(values...)
	}
	switch t.Kind() {
	case reflect.Pointer:
		return g.value(t.Elem())
	case reflect.Struct:
		return g.object(t)
	case reflect.Slice:
		items := make([]string, g.Intn(4))
		for i := range items {
			items[i] = g.pad(g.value(t.Elem()))
		}
		return "[" + g.pad(strings.Join(items, ",")) + "]"
	}
	return g.pick(integers...)
}

func (g generator) object(t reflect.Type) string {
	fields := []string{`"added_later":` + g.value(reflect.TypeOf(json.RawMessage{}))}
	for i := 0; i < t.NumField(); i++ {
		name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		if name == "" {
			name = strings.ToLower(t.Field(i).Name)
		}
		if g.deviates() { // The Kelvin sign matches k in encoding/json.
			name = g.pick(strings.ToUpper(name), strings.ReplaceAll(name, "k", "\u212a"), strings.ReplaceAll(name, "e", `\u0065`))
		}
		for more := g.Intn(4) > 0; more; more = g.deviates() {
			fields = append(fields, g.pad(`"`+name+`"`)+":"+g.pad(g.value(t.Field(i).Type)))
		}
	}
	g.Shuffle(len(fields), func(i, j int) { fields[i], fields[j] = fields[j], fields[i] })
	return "{" + strings.Join(fields, ",") + "}"
}

// damage truncates the text, or deletes, replaces or inserts one byte.
func (g generator) damage(text string) string {
	i, c := g.Intn(len(text)), g.pick(strings.Split("{}[]\",:\\ 0-.eun\x00\x1f\f\xff", "")...)
	return text[:i] + g.pick("", text[i+1:], c+text[i+1:], c+text[i:], text[i:]+c)
}

// compare decodes the responses one after another into the same result.
func compare(t *testing.T, result reflect.Type, responses ...string) {
	t.Helper()
	got, want := reflect.New(result).Interface(), reflect.New(result).Interface()
	for _, response := range responses {
		data := []byte(response)
		if Valid(data) != json.Valid(data) {
			t.Fatalf("Valid(%q) is %v", data, Valid(data))
		}
		gotErr, wantErr := Unmarshal(data, got), json.Unmarshal(data, want)
		clear(data) // The result must not share memory with the response.
		if !reflect.DeepEqual(got, want) || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
			t.Fatalf("%v from %q:\n got %+v, %v\nwant %+v, %v", result, responses, got, gotErr, want, wantErr)
		}
	}
}

func TestRandomResponsesMatchEncodingJSON(t *testing.T) {
	for seed := int64(0); seed < *seeds; seed++ {
		g := generator{Rand: rand.New(rand.NewSource(seed))}
		for i, sample := range append(supported, unsupported...) {
			result := reflect.TypeOf(sample)
			ordinary := g.pad(g.value(result))
			if fast := singlePass([]byte(ordinary), reflect.New(result).Interface()); fast != (i < len(supported)) {
				t.Fatalf("singlePass returned %v for %v from %q", fast, result, ordinary)
			}
			compare(t, result, ordinary, g.damage(ordinary))
			compare(t, result, g.damage(ordinary))
			compare(t, result, generator{g.Rand, true}.value(result))
		}
	}
}

func TestDeepNestingMatchesEncodingJSON(t *testing.T) {
	for _, depth := range []int{maxDepth - 1, maxDepth, 9999, 10000} {
		compare(t, reflect.TypeOf(api.ClaimedTask{}), `{"payload":`+strings.Repeat("[", depth)+strings.Repeat("]", depth)+"}")
	}
}

func TestInvalidTargetsMatchEncodingJSON(t *testing.T) {
	for _, target := range []any{nil, api.KvEntry{}, (*api.KvEntry)(nil)} {
		if got, want := Unmarshal([]byte("{}"), target), json.Unmarshal([]byte("{}"), target); !reflect.DeepEqual(got, want) {
			t.Errorf("%T: got %v, want %v", target, got, want)
		}
	}
}
