package coordd

import "sync"

// concurrently calls the function for each index, waits for all calls, and returns the error with the lowest index.
func concurrently(count int, call func(int) error) error {
	failures := make([]error, count)
	var calls sync.WaitGroup
	for i := range failures {
		calls.Add(1)
		go func(i int) {
			defer calls.Done()
			failures[i] = call(i)
		}(i)
	}
	calls.Wait()
	return either(failures...)
}
