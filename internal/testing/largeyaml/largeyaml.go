// Package largeyaml generates YAML that needs far more memory than its size, to test limits.
package largeyaml

import (
	"fmt"
	"strings"
)

// Secret is part of each generated text. No error may contain it.
const Secret = "s3cret"

const header = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: large, namespace: default}\n"

// Aliases returns a ConfigMap that repeats a value of 200 kB count times.
func Aliases(count int) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%sdata:\n  a: &a %s%s\n", header, Secret, strings.Repeat("x", 200_000))
	for i := range count {
		fmt.Fprintf(&text, "  k%d: *a\n", i)
	}
	return text.String()
}

// Dense returns a ConfigMap with a list of count numbers.
func Dense(count int) string {
	return header + "data: [" + strings.Repeat("0,", count) + Secret + "]\n"
}

// Merges returns mappings of which each one merges its predecessor ten times.
func Merges(levels int) string {
	var text strings.Builder
	fmt.Fprintf(&text, "m0: &m0 {a: %s}\n", Secret)
	for i := range levels {
		fmt.Fprintf(&text, "m%d: &m%[1]d {<<: [%s]}\n", i+1, strings.Repeat(fmt.Sprintf("*m%d,", i), 10))
	}
	return text.String()
}
