package main

import (
	"testing"

	"github.com/goferry/goferry/examples/internal/demo/demotest"
)

func TestMain(m *testing.M) { demotest.Main(m, "the rows", build) }

func TestOutage(t *testing.T)     { demotest.Outage(t, "the rows", build) }
func TestWrongView(t *testing.T)  { demotest.WrongView(t, "the rows", build) }
func TestLost(t *testing.T)       { demotest.Lost(t, "the rows", build) }
func TestDoubled(t *testing.T)    { demotest.Doubled(t, "the rows", build) }
func TestInput(t *testing.T)      { demotest.Input(t, "the rows", build) }
func TestKilled(t *testing.T)     { demotest.Killed(t) }
func TestTemporary(t *testing.T)  { demotest.Temporary(t) }
func TestBadOptions(t *testing.T) { demotest.BadOptions(t, "the rows", build) }
func TestUpgrade(t *testing.T)    { demotest.Upgrade(t, "testdata/38d6b10.sql") }
