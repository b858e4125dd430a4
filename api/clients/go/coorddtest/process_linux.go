package coorddtest

import "syscall"

// The node must also end if the test binary crashes or times out, which skips its cleanups. SIGTERM lets it delete its data.
var processAttributes = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
