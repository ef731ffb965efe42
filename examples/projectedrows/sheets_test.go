package main

import (
	"testing"

	"github.com/goferry/goferry/examples/internal/demo/demotest"
)

func TestSheets(t *testing.T) { demotest.Sheets(t, viewName, build) }
