// Package hooks gives the package coorddtest access to a client without widening the public API.
package hooks

// RenewNow renews the grants of a *coordd.Client that include the name, and returns when the node has responded.
var RenewNow func(client any, name string)

// AttemptObserver is the context key of a func(task string, failure error). A worker calls that function
// after each attempt, unless the handler has returned Retry, Release or Permanent.
type AttemptObserver struct{}
