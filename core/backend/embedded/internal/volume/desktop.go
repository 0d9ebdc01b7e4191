package volume

import (
	"slices"
	"strings"
)

// desktopFiles are what the file managers of macOS, Windows and KDE leave in a directory.
var desktopFiles = []string{".DS_Store", ".localized", "Icon\r", "Thumbs.db", "desktop.ini", ".directory"}

// isDesktopFile also matches the files in which macOS keeps another file's attributes.
func isDesktopFile(name string) bool {
	return strings.HasPrefix(name, "._") || slices.ContainsFunc(desktopFiles, func(known string) bool { return strings.EqualFold(name, known) })
}

// List implements vfs.FS. It leaves out a desktop's files, which are neither data nor damage.
func (v *FS) List(dir string) ([]string, error) {
	names, err := v.FS.List(dir)
	return slices.DeleteFunc(names, isDesktopFile), err
}
