// Package api has the arguments and results of all coordd operations, for use with coordd.Call.
//
// The arguments of the operation "counter.add" are CounterAddArgs, and so on. An optional argument is not sent
// if it has its zero value. Optional numbers, booleans and durations are pointers, so that you can send a zero.
package api

import (
	"encoding/json"
	"time"
)

// A Step is an operation with its arguments, as in a transaction.
type Step interface {
	OperationName() string
}

// An Operation can be called on its own and returns an R.
type Operation[R any] interface {
	Step
	NewResult() *R
}

// Args are untyped arguments. Durations are time.Duration values, and nil is sent as null.
// To use Args as a Step, put the name of the operation into "op".
type Args map[string]any

// OperationName returns the value of "op".
func (a Args) OperationName() string {
	name, _ := a["op"].(string)
	return name
}

// A Selector is a string that restricts a write, such as the group of a purge. Leave it nil to select everything.
// An empty string, as from an unset variable, makes the call fail.
type Selector any

// Bytes is a key or value in a result. It holds the exact bytes, which need not be UTF-8.
type Bytes string

// UnmarshalJSON accepts a string or an object with a base64 field.
func (b *Bytes) UnmarshalJSON(data []byte) error {
	if len(data) == 0 || data[0] != '{' {
		return json.Unmarshal(data, (*string)(b))
	}
	var encoded struct{ Base64 []byte }
	err := json.Unmarshal(data, &encoded)
	*b = Bytes(encoded.Base64)
	return err
}

// Int returns a pointer for an optional argument.
func Int(value int64) *int64 { return &value }

// Bool returns a pointer for an optional argument.
func Bool(value bool) *bool { return &value }

// Duration returns a pointer for an optional argument.
func Duration(value time.Duration) *time.Duration { return &value }
