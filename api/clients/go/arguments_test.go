package coordd

import (
	"testing"

	"coordd/api"
)

func TestAnEmptySelectorIsSentAndAnOmittedOneIsNot(t *testing.T) {
	for selector, query := range map[api.Selector]string{nil: "", "": "prefix=", "a b": "prefix=a%20b"} {
		arguments, err := convertAll(argumentsOf(api.KvDeletePrefixArgs{Prefix: selector}))
		if got := takeQuery(arguments); err != nil || got != query {
			t.Errorf("%#v: got %q, %v", selector, got, err)
		}
	}
}
