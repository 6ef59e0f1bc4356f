package cmdutil

import (
	"encoding/csv"
	"os"
	"strings"
)

// PathList is the value of a repeatable flag that takes paths. Like a string slice flag, it accepts a comma-separated
// list, but it does not split a path that has a comma in it.
type PathList []string

// Set adds the paths in value. It treats value as a list only if value does not exist and its first item does.
func (l *PathList) Set(value string) error {
	exists := func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	}
	if items, err := csv.NewReader(strings.NewReader(value)).Read(); err == nil && !exists(value) && exists(items[0]) {
		*l = append(*l, items...)
	} else if value != "" {
		*l = append(*l, value)
	}
	return nil
}

// String returns the paths, separated by commas.
func (l *PathList) String() string { return strings.Join(*l, ",") }

// Type returns the type that pflag shows in the help and that shell completion treats as repeatable.
func (*PathList) Type() string { return "stringSlice" }
