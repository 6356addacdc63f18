package redistest

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// GoZones returns the time zones that come with Go, as in time/tzdata. They give future years
// by a rule. GoZones skips the test if Go's installation lacks them.
func GoZones(t testing.TB) []*time.Location {
	t.Helper()
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Skipf("find GOROOT: %v", err)
	}
	archive, err := zip.OpenReader(filepath.Join(strings.TrimSpace(string(root)), "lib", "time", "zoneinfo.zip"))
	if err != nil {
		t.Skip(err)
	}
	defer archive.Close()
	return readZones(t, archive)
}

// SystemZones returns the system's time zones, which often list each transition until 2037.
// It skips the test if there are none.
func SystemZones(t testing.TB) []*time.Location {
	t.Helper()
	const dir = "/usr/share/zoneinfo"
	if _, err := os.Stat(dir); err != nil {
		t.Skip(err)
	}
	return readZones(t, os.DirFS(dir))
}

func readZones(t testing.TB, files fs.FS) (zones []*time.Location) {
	t.Helper()
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (name == "posix" || name == "right"): // copies
			return fs.SkipDir
		case !entry.Type().IsRegular():
			return nil
		}
		data, err := fs.ReadFile(files, name)
		if err != nil || !bytes.HasPrefix(data, []byte("TZif")) {
			return err
		}
		zone, err := time.LoadLocationFromTZData(name, data)
		zones = append(zones, zone)
		return err
	})
	if err != nil || len(zones) == 0 {
		t.Fatalf("read %d time zones: %v", len(zones), err)
	}
	return zones
}
