//go:build !linux

package seaweed

import "syscall"

func dieWithParent() *syscall.SysProcAttr { return nil }
