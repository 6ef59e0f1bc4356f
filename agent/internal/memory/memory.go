// Package memory reduces the agent's resident memory.
//
// kubectl's libraries add about 900 packages. Their initialization touches most of the binary once, and 40 MiB of those
// pages would stay resident without being used again. This package releases them, and the kernel reloads needed pages
// from the page cache on demand.
//
// The live heap is small, because lists are decoded one resource at a time and little is retained. By default, Go lets
// the heap grow to twice that size and releases memory late. This package lowers the GC target, lowers it further
// during lists, and frees memory after lists finish.
//
// The build tag kustomize_disable_go_plugin_support also lets the linker drop the unused functions of kubectl's
// libraries.
package memory

import (
	"context"
	"log/slog"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// startupReleaseDelay is the delay between the first and the second release of the binary's resident pages. The
	// delay leaves time for the code that runs only at startup: reading the configuration, connecting and discovery.
	startupReleaseDelay = 5 * time.Second
	// pageReleaseInterval is how often the binary's resident pages are released to the operating system. A release
	// takes milliseconds, and faulting a page back in takes a microsecond.
	pageReleaseInterval = 15 * time.Second
)

// RunPageReleaser periodically releases the binary's resident pages, until ctx is canceled.
func RunPageReleaser(ctx context.Context, log *slog.Logger) {
	for wait := startupReleaseDelay; ; wait = pageReleaseInterval {
		if err := release(); err != nil {
			// The kernel or sandbox does not allow releasing pages. The process still works, but uses more memory.
			log.Debug("cannot release the binary's resident memory pages", "error", err.Error())
			return
		}
		if backoff.Sleep(ctx, wait) != nil {
			return
		}
	}
}
