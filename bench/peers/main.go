// Peers compares goferry with Watermill, River and DBOS. It takes the flags of the program in the folder
// above, whose README.md has the method.
//
//	go run . -write    measures, and updates the tables and the chart in docs
//
// It starts its own server, and needs PostgreSQL's programs for that.
package main

import (
	"log/slog"
	"os"

	"github.com/goferry/goferry/bench/internal/command"
	"github.com/goferry/goferry/bench/internal/postings"
	"github.com/goferry/goferry/bench/internal/suite"
)

var section = postings.Peers(watermillPeer, riverPeer, dbosPeer)

var program = command.Program{Root: "../..", Sections: []suite.Section{section}}

// logger prints only errors, so that no peer spends its time on logging.
var logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))

func main() { program.Main() }
