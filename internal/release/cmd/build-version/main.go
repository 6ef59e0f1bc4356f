// Command build-version prints the version of a build from the source tree in the current directory.
//
//	build-version [linker | maven]
//
// With an argument, it prints the flags that pass the version to that tool.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/fairlead/fairlead/internal/release/source"
)

func main() {
	build, err := source.FindBuild(context.Background(), ".")
	if err != nil {
		fmt.Fprintln(os.Stderr, "build-version:", err)
		os.Exit(1)
	}
	switch strings.Join(os.Args[1:], " ") {
	case "":
		fmt.Println(build)
	case "linker":
		fmt.Println(build.LinkerFlag())
	case "maven":
		fmt.Println(strings.Join(build.MavenFlags(), " "))
	default:
		fmt.Fprintln(os.Stderr, "usage: build-version [linker | maven]")
		os.Exit(2)
	}
}
