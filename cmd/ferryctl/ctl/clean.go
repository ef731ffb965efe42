package ctl

import (
	"context"
	"fmt"
	"io"

	"github.com/urfave/cli/v3"
)

func cleanCommands() []*cli.Command {
	return []*cli.Command{{
		Name: "clean", Usage: "erase what crashes and deleted keys have left in an S3 bucket", ArgsUsage: "STORE",
		Description: "It removes nothing that a read can return, and is safe beside a running program.\n" +
			"It leaves the older versions in a versioned bucket to a lifecycle rule.",
		Flags:  []cli.Flag{jsonFlag()},
		Action: on(cleanStore),
	}}
}

// cleanJSON is what clean -json prints.
type cleanJSON struct {
	Removed int `json:"removed"`
}

func cleanStore(ctx context.Context, s *session) error {
	if s.Clean == nil {
		return fmt.Errorf("%s needs no cleaning: that is only for an s3:// store", s.Store.Name)
	}

	removed, err := s.Clean(ctx)
	if err != nil {
		return fmt.Errorf("after removing %d objects: %w", removed, err)
	}
	return s.print(cleanJSON{removed}, func(w io.Writer) { fmt.Fprintln(w, "objects removed:", removed) })
}
