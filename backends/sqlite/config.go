package sqlite

import (
	"cmp"
	"fmt"
	"regexp"
	"time"
)

// Durability says which failures an acknowledged write survives.
type Durability int

const (
	// Full is the default: a write survives a crash of the process and a power cut.
	Full Durability = iota
	// Relaxed is faster: a write survives a crash of the process, but a power cut or a crash of the
	// operating system may lose the last writes. The file stays consistent.
	Relaxed
)

// Config says how a file is opened. In every field, the zero value stands for the default.
type Config struct {
	// Durability is Full by default.
	Durability Durability
	// BusyTimeout is how long a write waits for another process that is writing, and how long
	// [Open] waits for a locked file. After that the write is rejected. It is rounded down to
	// milliseconds. Default 5 s.
	BusyTimeout time.Duration
	// Readers bounds the connections for reading. Further reads wait for one. Default 4.
	Readers int
	// MaxGroup bounds the number of writes that share one transaction. Further writes share the next
	// one. Default 256.
	MaxGroup int
	// ViewTimeout is how long a projected.InTx view may run inside a commit, during which nothing else is
	// written. After that the entries are committed without it, and its key has five times as long to
	// catch up. Default 1 s.
	ViewTimeout time.Duration
	// Existing makes [Open] fail instead of creating a file or changing its schema, with an
	// [fs.ErrNotExist] if there is no file. A file with an older schema opens as it is if this
	// package can use that schema (see docs/upgrading.md), and may then not record why a view stalls.
	Existing bool
	// Shared adds this package's tables to a file that belongs to your application. Their version is
	// then kept in the table goferry_schema, and user_version and application_id stay yours. Every
	// Open of a file must have the same setting as the first, or it fails without changing the file.
	//
	// The package also needs the table names record, view, row, deleted, log, entry, log_view, mark, mark_stall and
	// left_out, and some names for indexes and triggers. If your application uses one of them, Open lists the conflicts and
	// fails without changing the file.
	Shared bool
	// ForeignKeys enforces the foreign keys of your own tables in the statements of a [Tx]. A
	// violation, immediate or deferred, is a permanent error of the entry that caused it. Off by
	// default, as in SQLite.
	ForeignKeys bool
	// LegacyKind is the kind into which [Open] migrates a file written before kinds
	// existed. Changing it after the migration moves nothing. Default [DefaultKind].
	LegacyKind string

	_ struct{}
}

// optionalKind matches a valid name of a kind, or the empty string.
var optionalKind = regexp.MustCompile(`^[A-Za-z0-9._-]{0,64}$`)

// withDefaults validates c, and returns it with every zero field replaced by its default.
func (c Config) withDefaults() (Config, error) {
	switch {
	case c.Durability != Full && c.Durability != Relaxed:
		return c, fmt.Errorf("Config.Durability is neither Full nor Relaxed: %d", c.Durability)
	case c.BusyTimeout < 0:
		return c, fmt.Errorf("Config.BusyTimeout is negative: %v", c.BusyTimeout)
	case c.ViewTimeout < 0 || c.ViewTimeout > time.Hour:
		return c, fmt.Errorf("Config.ViewTimeout is not between 0 and an hour: %v", c.ViewTimeout)
	case c.Readers < 0:
		return c, fmt.Errorf("Config.Readers is negative: %d", c.Readers)
	case c.MaxGroup < 0:
		return c, fmt.Errorf("Config.MaxGroup is negative: %d", c.MaxGroup)
	case !optionalKind.MatchString(c.LegacyKind):
		return c, fmt.Errorf("Config.LegacyKind is not 1 to 64 letters, digits, dashes, dots or underscores: %q", c.LegacyKind)
	}

	c.LegacyKind = cmp.Or(c.LegacyKind, DefaultKind)
	c.BusyTimeout = cmp.Or(c.BusyTimeout, 5*time.Second)
	c.ViewTimeout = cmp.Or(c.ViewTimeout, time.Second)
	c.Readers = cmp.Or(c.Readers, 4)
	c.MaxGroup = cmp.Or(c.MaxGroup, 256)
	return c, nil
}
