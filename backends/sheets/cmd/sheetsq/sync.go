package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends/sheets"
)

func sync(ctx context.Context, s *session) error {
	tables, err := s.queue.Tables(ctx)
	if err != nil {
		return err
	}
	if s.Bool("import-edits") { // Only a queue that is configured with the policy saves edits.
		s.queue = s.open(sheets.Config{Tables: tables})
	}
	policies := map[string]sheets.EditPolicy{}
	for _, t := range tables {
		policies[t.Name] = t.Edits
	}
	names, update := s.Args().Slice(), s.queue.SyncProjection
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(policies))
	}
	for _, name := range names { // First, because "-force false" must not overwrite the tables that are named before it.
		if _, known := policies[name]; !known {
			return fmt.Errorf("there is no table %q", name)
		}
	}
	if s.Bool("force") {
		update = s.queue.ResyncProjection
	}
	for _, name := range names {
		if err := update(ctx, name); err != nil {
			return err
		}
	}
	return s.reportSync(ctx, names, policies)
}

// reportSync says what still differs in the visible sheets, because a sync may leave edits alone.
func (s *session) reportSync(ctx context.Context, synced []string, policies map[string]sheets.EditPolicy) error {
	findings, err := s.examine(ctx)
	if err != nil {
		return fmt.Errorf("the sheets are synced, but could not be checked: %w", err)
	}
	differs, anyMayDiffer := map[string]bool{}, false
	for _, f := range findings {
		_, isTable := policies[f.Sheet]
		renamed := !isTable && f.Sheet != "" && !strings.HasPrefix(f.Sheet, "_typed_sheets_")
		if renamed || slices.Contains(synced, f.Sheet) {
			s.printf("%s\n", f)
			differs[f.Sheet], anyMayDiffer = true, anyMayDiffer || renamed
		}
	}
	for _, name := range synced {
		switch imports := policies[name] == sheets.ImportEdits || policies[name] == sheets.ImportEditsAndDeletes; {
		case imports && !s.Bool("import-edits"):
			s.printf("%s is synced; edits in the sheet wait for your program, or for -import-edits\n", name)
		case differs[name] || anyMayDiffer:
			s.printf("%s is synced, except as listed above\n", name)
		default:
			s.printf("%s is up to date\n", name)
		}
	}
	return nil
}
