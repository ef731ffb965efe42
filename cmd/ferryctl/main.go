// Ferryctl is the operator tool for goferry stores. It reports view lag and its causes, retries or
// discards failed entries, and copies stores. docs/ferryctl.md leads to each command.
//
//	ferryctl -h
//	ferryctl status accounts.db
//
// In a module that has it as a tool, "go install tool" installs it.
package main

import "github.com/goferry/goferry/cmd/ferryctl/ctl"

func main() { ctl.Main() }
