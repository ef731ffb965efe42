package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// slowDisk makes every sync take 5 ms longer, as on a disk in a cloud.
var slowDisk = []string{"-e", "inject=fsync,fdatasync:delay_exit=5000"}

// traced runs cells of an engine in another process, and lets strace watch its syncs. It always
// runs at full length, because in a short run most syncs would be those of opening the store. It
// returns what was measured and the output of strace.
func traced(ctx context.Context, parent, engine string, options []string, names ...string) (m measured, said []byte, err error) {
	strace, err := exec.LookPath("strace")
	if err != nil {
		return measured{}, nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return measured{}, nil, err
	}
	dir, remove, err := folder(parent)
	if err != nil {
		return measured{}, nil, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	summary := filepath.Join(dir, "summary")
	args := append([]string{"-f", "--seccomp-bpf", "-qq", "-o", summary, "-e", "trace=fsync,fdatasync"}, options...)
	args = append(args, self, "-only", engine, "-cells", strings.Join(names, ","), "-json", "-dir", dir)
	var out, complaints bytes.Buffer
	cmd := exec.CommandContext(ctx, strace, args...)
	cmd.Stdout, cmd.Stderr = &out, &complaints
	if err := cmd.Run(); err != nil {
		return measured{}, nil, fmt.Errorf("strace: %w\n%s", err, complaints.String())
	}
	var all []measured
	if err := json.Unmarshal(out.Bytes(), &all); err != nil || len(all) != 1 {
		return measured{}, nil, fmt.Errorf("a traced process printed figures of %d engines: %w", len(all), err)
	}
	said, err = os.ReadFile(summary)
	return all[0], said, err
}

// onSlowDisk returns the ratio of 64 writers to one writer when a sync takes 5 ms longer.
func onSlowDisk(ctx context.Context, dir, engine string) (float64, error) {
	m, _, err := traced(ctx, dir, engine, slowDisk, "seq1", "64 keys")
	return m.ratio("64 keys", "seq1"), err
}

// syncCall matches a sync of SQLite's log in the output of strace. Others are for opening a store, or
// measure the disk.
var syncCall = regexp.MustCompile(`sync\(\d+<[^>]*/grouped\.db-wal>`)

// syncs returns the number of syncs per commit of a cell of SQLite.
func syncs(ctx context.Context, dir, engine, cell string) (float64, error) {
	m, said, err := traced(ctx, dir, engine, []string{"-y"}, cell)
	if err != nil {
		return 0, err
	}
	n := len(syncCall.FindAll(said, -1))
	if n == 0 {
		return 0, errors.New("strace has seen no syncs")
	}
	return float64(n) / m.total(cell, commits), nil
}
