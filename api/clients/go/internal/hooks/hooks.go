// Package hooks gives the package coorddtest access to a client without widening the public API.
package hooks

import (
	"sync"
	"time"
)

// SandboxClients has a key for each open *coordd.Client that has had a response from a sandbox.
var SandboxClients sync.Map

// End releases a *coordd.Grant at the node, without notifying its holder. A member counts as failed.
var End func(grant any) error

// RenewNow renews the grants of a *coordd.Client, and returns when the node has responded.
// Like Outlast, it ignores the grants of other clusters, unless cluster is empty.
var RenewNow func(client any, cluster string)

// Outlast signals the holders of a *coordd.Client that would have given up during an outage of this length.
var Outlast func(client any, cluster string, outage time.Duration)

// AttemptObserver is the context key of a func(task string, failure error). A worker calls that function
// after each attempt, unless the handler has returned Retry, Release or Permanent.
type AttemptObserver struct{}
