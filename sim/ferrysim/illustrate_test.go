package ferrysim

import (
	"errors"
	"html"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestThePageExplainsItsHistory(t *testing.T) {
	t.Parallel()
	tests := []struct{ args, want, unwanted []string }{
		{
			args: []string{"-off", "the commit has no fence"},
			want: []string{
				"switched off on purpose", "w1 (a writer)", "BROKEN at step 5. An entry that was written must never disappear",
				"What happened: k: the log was [b] and is [a].", `begins "submit a"`, "commits k with the log [a]",
				"k: version 3, log [a], pending\nview [b]", "<dt>fence",
			},
			unwanted: []string{"on the network", "<dt>row"},
		},
		{args: []string{"-story", "throttled row"}, want: []string{"OK: every guarantee held", "(throttled)", "<dt>committed"}},
		{args: []string{"-story", "between two rows"}, want: []string{"on the network</th>", "w1 put b"}},
		{args: []string{"-story", "one row is down"}, want: []string{"outages end", `trouble"><b>writes a row of k: [a]</b> <span class="reply">→ refused`}},
		{args: []string{"-world", "log", "-random", "1"}, want: []string{"the last of the random histories"}, unwanted: []string{"view ["}},
	}
	for _, tt := range tests {
		file := filepath.Join(t.TempDir(), "history.html")
		if err := run(append(tt.args, "-html", file), io.Discard, io.Discard); !errors.Is(err, errBroken) {
			assert.Must(t, err)
		}
		source, err := os.ReadFile(file)
		assert.Must(t, err)
		page := html.UnescapeString(string(source))

		for _, want := range tt.want {
			if !strings.Contains(page, want) {
				t.Errorf("%q: the page lacks %q", tt.args, want)
			}
		}
		for _, unwanted := range tt.unwanted {
			if strings.Contains(page, unwanted) {
				t.Errorf("%q: the page has %q", tt.args, unwanted)
			}
		}
	}
}
