package outbox

import "cmp"

// This file decides how a pipeline commits to a table. A [Pipeline] is a struct of closures, which StartFrom and users wrap,
// so [Open] cannot change its [Config]. What Open implies therefore travels in a private copy of the table (ADR 0134).

// openCacheBytes is the default of [Config].CacheBytes under [Open].
const openCacheBytes = 16 << 20

// mode has the fields of [Config] that choose between the ways to commit.
type mode struct {
	writeThrough bool
	sharedKeys   bool
	cacheBytes   int // Zero means no cache.
}

// modeOn returns the mode of a pipeline with config on table.
func modeOn[Row any](table Table[Row], config *Config) mode {
	fast := shortcutsOf(table)
	m := mode{
		writeThrough: config.WriteThrough || fast.implied.writeThrough,
		sharedKeys:   config.SharedKeys || fast.implied.sharedKeys,
		cacheBytes:   max(0, cmp.Or(config.CacheBytes, fast.implied.cacheBytes)),
	}

	// Unless the others can queue for a key, the process that has written last would keep winning.
	unfair := m.sharedKeys && !fast.hasRounds
	if unfair || fast.cache == nil {
		m.cacheBytes = 0
	}
	return m
}

// openedCopy returns table with what [Open] implies for it. The copy has a cache of its own, if it has one at all.
func openedCopy[Row any](table Table[Row]) Table[Row] {
	switch table := table.(type) {
	case *Store[Row]:
		opened := *table
		opened.shortcuts = new(implying(*table.shortcuts, mode{writeThrough: true, sharedKeys: true, cacheBytes: openCacheBytes}))
		return &opened

	case *atomicTable[Row]: // Only its author knows whether its tokens and its routing allow a cache.
		opened := *table
		opened.shortcuts = implying(table.shortcuts, mode{writeThrough: true})
		return &opened
	}
	return table
}

func implying[Row any](s shortcuts[Row], implied mode) shortcuts[Row] {
	s.implied = implied
	if s.cache != nil {
		s.cache = new(recordCache)
	}
	return s
}
