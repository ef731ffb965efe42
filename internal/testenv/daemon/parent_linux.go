package daemon

import "syscall"

// dieWithParent keeps a test that panics from leaving its server behind.
func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
