package sqlite

import (
	"os"
	"path/filepath"
)

// maxLinks ends a cycle of symbolic links.
const maxLinks = 255

// withoutLinks resolves the symbolic links in an absolute path, even if the file does not exist yet. Connections are opened at
// any time, and must all reach one file, also after a deployment has switched a link.
//
// It leaves unresolved what it cannot read. Opening the file then reports the cause.
func withoutLinks(path string) string {
	for range maxLinks {
		dir, name := filepath.Split(path)
		dir, err := filepath.EvalSymlinks(dir)
		if err != nil {
			return path
		}
		path = filepath.Join(dir, name)

		target, err := os.Readlink(path)
		if err != nil {
			return path
		}

		path = target
		if !filepath.IsAbs(target) {
			path = dir + string(filepath.Separator) + target // Join would remove "link/.." without following the link.
		}
	}
	return path
}
