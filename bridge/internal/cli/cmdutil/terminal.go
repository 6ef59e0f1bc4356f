package cmdutil

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
)

// IsTerminal reports whether w is a terminal.
func IsTerminal(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// fitToTerminal wraps the long rows of a table. Outside a terminal, each row stays one line for scripts.
func fitToTerminal(out io.Writer, table string) string {
	if f, ok := out.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil {
			return output.WrapLastColumn(table, width)
		}
	}
	return table
}

// ClearLine removes a progress message from a terminal.
const ClearLine = "\r\x1b[K"

// StartProgress shows message and the elapsed time until the caller calls done. The message appears only after
// ProgressDelay, and only if w is a terminal.
func (o *Options) StartProgress(w io.Writer, message string) (done func()) {
	if !o.IsTerminal(w) {
		return func() {}
	}
	stop, stopped := make(chan struct{}), make(chan struct{})
	start := time.Now()
	go func() {
		defer close(stopped)
		printed := false
		timer := time.NewTimer(o.ProgressDelay)
		defer timer.Stop()
		for {
			select {
			case <-stop:
				if printed {
					fmt.Fprint(w, ClearLine)
				}
				return
			case <-timer.C:
				printed = true
				fmt.Fprintf(w, ClearLine+"%s… %s", message, time.Since(start).Round(time.Second))
				timer.Reset(time.Second)
			}
		}
	}()
	return func() {
		close(stop)
		<-stopped
	}
}

const (
	red, yellow, green, resetColor = "\x1b[31m", "\x1b[33m", "\x1b[32m", "\x1b[0m"
)

// cellColors maps the complete text of a cell to its color.
var cellColors = map[string]string{
	"connected": green, "ok": green, "succeeded": green, "live": green, "none": green,
	"failed": red, "PROBLEM": red, "unknown": red, "refused": red, "out of sync": red,
	"result_lost": red,
	"paused":      yellow, "released": yellow, "warning": yellow, "revoked": yellow, "expired": yellow,
	"running":  yellow,
	"canceled": yellow, "disconnected": yellow,

	"Healthy": green, "Connected": green, "in sync": green, "Degraded": yellow, "Paused": yellow, "Frozen": yellow,
	"Disconnected": red, "Not loaded": red, "Rejected": red, "rejected": red, "error": red,

	"healthy": green, "complete": green, "stopped": red, "interrupted": red, "partial": yellow, "progressing": yellow,
	"degraded": red, "stale": yellow,
}

// Colorize colors the cells of a formatted table. It returns the table unchanged if out is not a terminal or if
// NO_COLOR (no-color.org) is set. The columns stay aligned, because color escape codes have no width.
func (o *Options) Colorize(out io.Writer, table string) string {
	if !o.IsTerminal(out) || o.Env.Get("NO_COLOR") != "" || o.Env.Get("TERM") == "dumb" {
		return table
	}
	lines := strings.Split(table, "\n")
	for i, line := range lines {
		// Cells are separated by at least two spaces.
		cells := strings.Split(line, "  ")
		for j, cell := range cells {
			if color := cellColors[strings.TrimSpace(cell)]; color != "" {
				word := strings.TrimSpace(cell)
				cells[j] = strings.Replace(cell, word, color+word+resetColor, 1)
			}
		}
		lines[i] = strings.Join(cells, "  ")
	}
	return strings.Join(lines, "\n")
}
