package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompare(t *testing.T) {
	before := []cost{{Name: "a", Instructions: 100_000}, {Name: "b", Instructions: 10_000}}
	var table strings.Builder
	within := []cost{{Name: "new", Instructions: 1e9}, {Name: "b", Instructions: 11_400}, {Name: "a", Instructions: 50_000}}
	require.NoError(t, compare(&table, before, within))
	require.Regexp(t, `\na +100.0 +50.0 +0.50\nb +10.0 +11.4 +1.14\n$`, table.String())

	over := []cost{{Name: "a", Instructions: 50_000}, {Name: "b", Instructions: 11_600}}
	require.EqualError(t, compare(&table, before, over), "these rows cost over 1.15 times as much as before: b")
	require.ErrorContains(t, compare(&table, before, before[:1]), `"b" was not measured`)
	require.ErrorContains(t, compare(&table, nil, before), "no row")
}
