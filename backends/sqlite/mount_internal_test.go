package sqlite

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// mountLine returns the line of mountinfo for /host/shop.db, mounted at the escaped path.
func mountLine(escaped string) string {
	return "36 35 98:0 /host/shop.db " + escaped + " rw,noatime master:1 - ext4 /dev/root rw\n"
}

func TestIsMountPoint(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		mountinfo, path string
		want            bool
	}{
		"the file":              {mountLine("/app/shop.db"), "/app/shop.db", true},
		"a later line":          {mountLine("/") + mountLine("/app/shop.db"), "/app/shop.db", true},
		"spaces":                {mountLine(`/my\040app/my\040shop.db`), "/my app/my shop.db", true},
		"a tab":                 {mountLine(`/a\011b`), "/a\tb", true},
		"a newline":             {mountLine(`/a\012b`), "/a\nb", true},
		"a backslash":           {mountLine(`/a\134b`), `/a\b`, true},
		"a name like an escape": {mountLine(`/a\134040b`), `/a\040b`, true},
		"other white space":     {mountLine("/a\u00a0\rb"), "/a\u00a0\rb", true},
		"the escape as a name":  {mountLine(`/a\040b`), `/a\040b`, false},
		"the directory":         {mountLine("/app"), "/app/shop.db", false},
		"a longer name":         {mountLine("/app/shop.db.old"), "/app/shop.db", false},
		"the source of a mount": {mountLine("/app/shop.db"), "/host/shop.db", false},
		"a short line":          {"36 35 98:0 /app/shop.db\n\n", "/app/shop.db", false},
		"no mounts":             {"", "/app/shop.db", false},
	}

	for name, test := range tests {
		if got := isMountPoint(test.mountinfo, test.path); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestIsMountedAloneFollowsLinks(t *testing.T) {
	t.Parallel()
	dir := assert.Value(filepath.EvalSymlinks(t.TempDir()))
	file, link := filepath.Join(dir, "shop.db"), filepath.Join(dir, "link.db")
	assert.Must(t, os.WriteFile(file, nil, 0o600))
	if err := os.Symlink(file, link); err != nil {
		t.Skipf("needs symbolic links: %v", err)
	}
	mounted := func(path string) string { return mountLine(mountinfoEscapes.Replace(path)) }

	assert.Equal(t, isMountedAlone(mounted(file), link), true)
	assert.Equal(t, isMountedAlone(mounted(file)+mounted(link+"-wal"), link), true)
	assert.Equal(t, isMountedAlone(mounted(file)+mounted(file+"-wal"), link), false)
	assert.Equal(t, isMountedAlone(mounted(file), filepath.Join(dir, "missing.db")), false)
}
