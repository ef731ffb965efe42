package sheets

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
)

// The internal sheets. No table may have a name that starts with systemPrefix.
const (
	systemPrefix = "_typed_sheets_"
	queueTitle   = systemPrefix + "task_queue"
	metaTitle    = systemPrefix + "meta"
	dataPrefix   = systemPrefix + "data_"
)

// The ids that internal sheets get when they are made. Later they are found by their titles, so
// that other ids would do as well.
const (
	metaSheetID  = 1_600_000_001
	queueSheetID = 1_600_000_002
	dataSheetID  = 1_610_000_000 // and up
)

const maxTitle = 100

var unsluggable = regexp.MustCompile(`[^A-Za-z0-9_-]+|__+`)

// canonicalTitle returns the n-th title to try for the canonical sheet of a table. It is for new
// tables only: where an existing one is kept stands in the meta sheet.
func canonicalTitle(logical string, n int) string {
	sum := sha256.Sum256([]byte(logical))
	ending := "_" + hex.EncodeToString(sum[:])[:12]
	if n > 0 {
		ending += fmt.Sprintf("_%d", n)
	}
	slug := strings.Trim(unsluggable.ReplaceAllString(logical, "_"), "_")
	slug = strings.Trim(unsluggable.ReplaceAllString(slug, "_"), "_")
	slug = cmp.Or(slug, "sheet")
	slug = slug[:min(len(slug), maxTitle-len(dataPrefix)-len(ending))]
	return dataPrefix + slug + ending
}
