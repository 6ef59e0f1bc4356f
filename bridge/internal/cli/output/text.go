// Package output formats tables, times and lists for the CLI.
//
// Much of the text comes from agents and clusters, so PrintRow, OneLine and Sanitize replace terminal control
// characters. This package does not depend on flags or on the connection to the bridge.
package output

import (
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/humantime"
)

// TimeLayout is the format for times in the user's time zone.
const TimeLayout = "2006-01-02 15:04 MST"

// MaxWidth is the number of columns that help text may use.
const MaxWidth = 100

// Names returns the name of each item.
func Names[T any](items []T, name func(T) string) []string {
	names := make([]string, len(items))
	for i, item := range items {
		names[i] = name(item)
	}
	return names
}

// OneLine returns text as a single line without terminal control characters.
func OneLine(text string) string {
	return strings.Join(strings.Fields(strings.Map(sanitizeRune, text)), " ")
}

// Sanitize replaces terminal control characters in multiline text, which may come from agents, clusters or the
// database.
func Sanitize(text string) string {
	return strings.Map(sanitizeRune, strings.ReplaceAll(text, "\r", ""))
}

// sanitizeRune replaces characters that are neither printable nor white space.
func sanitizeRune(r rune) rune {
	if unicode.IsSpace(r) || unicode.IsPrint(r) {
		return r
	}
	return utf8.RuneError
}

// FormatAgo formats a past time relative to now. It returns "" for nil.
func FormatAgo(t *timestamppb.Timestamp, now time.Time) string {
	if t == nil {
		return ""
	}
	return humantime.FormatAgo(t.AsTime(), now)
}

// FormatUntil formats a future time relative to now. It returns "never" for nil and "expired" for a past time.
func FormatUntil(t *timestamppb.Timestamp, now time.Time) string {
	if t == nil {
		return "never"
	}
	if left := t.AsTime().Sub(now); left > 0 {
		return "in " + humantime.FormatRounded(left)
	}
	return "expired"
}

// TruncateList returns the first few items of a list and the number of remaining items.
func TruncateList(list []string) string {
	const maxItems = 5
	return english.List(list, maxItems)
}

// ToList converts strings to the list type that structpb accepts.
func ToList(texts []string) (list []any) {
	for _, text := range texts {
		list = append(list, text)
	}
	return list
}
