package coordd

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
)

type nullable struct{ Valid bool }

func (nullable) MarshalJSON() ([]byte, error) { return []byte("null"), nil }
func (*nullable) UnmarshalJSON([]byte) error  { return nil }

func TestOnlyOptionalArgumentsMayBeMissing(t *testing.T) {
	type item struct{ ID int }
	type Extra struct{ Note string }
	type order struct {
		item
		*Extra
		Locale   string `json:"locale,omitempty"`
		Ignored  int    `json:"-"`
		hidden   int
		Nullable nullable
		Next     *order
		Items    []item
		Pair     *[2]int
		Times    map[string]time.Time `json:"at"`
	}
	for text, missing := range map[string]string{
		`{"id": 0, "unknown": 1}`:             "",
		`null`:                                "args.ID",
		`{"id": 1, "next": {"id": null}}`:     "args.Next.ID",
		`{"id": 1, "items": [{"id": 1}, {}]}`: "args.Items[1].ID",
		`{"id": 1, "pair": [1]}`:              "args.Pair[1]",
		`{"id": 1, "at": {"a": null}}`:        "args.at.a",
	} {
		err := decodeArguments([]byte(text), new(order))
		if (err == nil) != (missing == "") || !strings.HasPrefix(fmt.Sprint(err), missing) {
			t.Errorf("%s: %v", text, err)
		}
	}
	if err := decodeArguments(nil, new(struct{})); err != nil {
		t.Error(err)
	}
}

func TestDurationsAreExactAndDoNotOverflow(t *testing.T) {
	var got Duration
	for _, want := range []Duration{0, -1, 100e9, math.MaxInt64, math.MinInt64} {
		if text, err := json.Marshal(want); err != nil || json.Unmarshal(text, &got) != nil || got != want {
			t.Errorf("%v became %s and %v", want, text, got)
		}
	}
	for _, text := range []string{`1e10`, `1e999999999`, `"P999999D"`} {
		if json.Unmarshal([]byte(text), &got) == nil {
			t.Errorf("%s became %v", text, got)
		}
	}
}
