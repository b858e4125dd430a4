package coordd

import "runtime"

// exchangeRounds is how often a request may wait in Go's run queue: to connect, during a TLS handshake, to write and to read.
const exchangeRounds = 6

func passSchedulerRounds() {
	for i := 0; i < exchangeRounds; i++ {
		runtime.Gosched()
	}
}

// afterSchedulerRounds delays the timeout of a request that starts now until the request has had its turns on a CPU.
// A round through the run queue takes up to 20 ms for each computing goroutine, and that delay is not a failure of the node.
// The rounds run concurrently with the request, so they do not postpone the timeout in a process that is less busy.
func afterSchedulerRounds(timeOut func()) func() {
	passed := make(chan struct{})
	go func() {
		defer close(passed)
		passSchedulerRounds()
	}()
	return func() {
		<-passed
		timeOut()
	}
}
