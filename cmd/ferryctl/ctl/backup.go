package ctl

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/cmd/ferryctl/internal/folder"
	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
)

func backupCommands() []*cli.Command {
	return []*cli.Command{{
		Name: "backup", Usage: "back up an S3 store to a folder, or to another prefix", ArgsUsage: "STORE TARGET",
		Description: "TARGET is a folder or s3://BUCKET/PREFIX, and must be new or empty. Each key is saved as it was at one moment,\n" +
			"also beside a running program, Expire, Delete and clean. It only reads STORE, and fails if a key is damaged.\n" +
			"To restore, copy TARGET to a new prefix, with its object \"format\" last: see docs/s3.md#backup-and-restore.",
		Flags: []cli.Flag{jsonFlag()},
		Action: func(ctx context.Context, cmd *cli.Command) error {
			if cmd.Args().Present() {
				if err := stores.CheckBucket(cmd.Args().First()); err != nil {
					return err
				}
			}
			return on(backUpStore)(ctx, cmd)
		},
	}}
}

// backupJSON is what backup -json prints.
type backupJSON struct {
	Keys    int64 `json:"keys"`
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`

	mu sync.Mutex
}

func backUpStore(ctx context.Context, s *session) error {
	meter := newOpenMeter("objects saved:")
	defer meter.end()

	out := new(backupJSON)
	err := s.Backup(ctx, s.args[0], func(name string, size int) {
		out.add(name, size)
		meter.step()
	})
	if err != nil {
		return err
	}

	meter.end()
	return s.print(out, func(w io.Writer) {
		fmt.Fprintf(w, "keys saved: %d, objects: %d, bytes: %d\n", out.Keys, out.Objects, out.Bytes)
	})
}

func (out *backupJSON) add(name string, size int) {
	out.mu.Lock()
	defer out.mu.Unlock()

	out.Objects++
	out.Bytes += int64(size)
	if folder.IsHead(name) {
		out.Keys++
	}
}
