// Package repo checks the repository itself: links and code in the documentation, an example for
// each exported name, and the headers of scripts. Paths are relative to the repository's root.
package repo_test

import (
	"log"
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	if err := os.Chdir("../../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
