package main

import "github.com/goferry/goferry/outbox"

const release = "7337d578"

// The tables that inject faults hide the store, so their batch takes two steps, on a record that was written in one.
var baseConfig = outbox.Config{WriteThrough: true}

// saveOtherStores saves nothing, because no other store has WriteThrough.
func saveOtherStores(string) {}
