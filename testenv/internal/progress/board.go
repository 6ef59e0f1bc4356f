// Package progress tells a person what many things that happen at once are doing, without a flood of lines.
//
// A Board knows parts by name. On a terminal each part that is at work has one line, which changes in place; what is
// done scrolls up above. Where the output is kept (a pipe, a file), done parts have a line each, and what is still at
// work is told together twice a minute.
package progress

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"
)

// Variable overrides how a Board writes: "steps" makes every step a line, which is what logs of tests want.
const StyleVariable = "FAIRLEAD_PROGRESS"

// halfMinute is the pause between two lines on what is still at work, where lines are kept.
const summaryInterval = 30 * time.Second

// style is how a Board writes.
type outputStyle int

const (
	styleSteps     outputStyle = iota // a line for each step
	styleSummary                      // a line for what is done, and one each half minute for the rest
	styleTerminal                     // lines that change in place
	defaultColumns = 80               // columns of a terminal that does not say how many it has
)

// part is something at work.
type task struct {
	name, status string
	startedAt    time.Time
}

// Board writes what parts are doing. It may be used by several goroutines. Close ends it.
type Board struct {
	startedAt time.Time
	columns   func() int
	stop      chan struct{}
	stopped   chan struct{}

	mu          sync.Mutex
	out         io.Writer
	style       outputStyle
	active      []*task
	statusLines int // lines that are redrawn
	lastWrite   time.Time
}

// New makes a board that writes to out.
func New(out io.Writer) *Board {
	b := &Board{out: out, style: styleSteps, columns: func() int { return defaultColumns }}
	if file, isFile := out.(*os.File); isFile && os.Getenv(StyleVariable) != "steps" {
		b.style = styleSummary
		if term.IsTerminal(int(file.Fd())) && os.Getenv("TERM") != "dumb" {
			b.style = styleTerminal
			b.columns = func() int {
				if width, _, err := term.GetSize(int(file.Fd())); err == nil && width > 0 {
					return width
				}
				return defaultColumns
			}
		}
	}
	b.start()
	return b
}

// run starts the goroutine that keeps times current.
func (b *Board) start() {
	b.startedAt, b.stop, b.stopped = time.Now(), make(chan struct{}), make(chan struct{})
	b.lastWrite = b.startedAt
	go func() {
		defer close(b.stopped)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-b.stop:
				return
			case now := <-tick.C:
				b.tick(now)
			}
		}
	}()
}

// Close takes the lines that change away, so that others may write. The board is not used afterwards.
func (b *Board) Close() {
	close(b.stop)
	<-b.stopped
	b.mu.Lock()
	defer b.mu.Unlock()
	b.active = nil
	b.redraw()
}

// Begin says what a part does now.
func (b *Board) Update(name, format string, arguments ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	text := fmt.Sprintf(format, arguments...)
	for _, p := range b.active {
		if p.name == name {
			if p.status != text {
				p.status = text
				b.showUpdate(name, text)
			}
			return
		}
	}
	b.active = append(b.active, &task{name: name, status: text, startedAt: time.Now()})
	b.showUpdate(name, text)
}

// Ready says that a part is done, and how.
func (b *Board) Finish(name, format string, arguments ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.removeTask(name)
	b.printLine(name, fmt.Sprintf(format, arguments...))
}

// Drop forgets a part of which nothing is to be said any more.
func (b *Board) Remove(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.removeTask(name)
	b.redraw()
}

// Note says something that belongs to no part.
func (b *Board) Note(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.printLine("", text)
}

func (b *Board) removeTask(name string) {
	for i, p := range b.active {
		if p.name == name {
			b.active = append(b.active[:i:i], b.active[i+1:]...)
			return
		}
	}
}

// step shows a change of what a part is doing.
func (b *Board) showUpdate(name, text string) {
	if b.style == styleSteps {
		b.printLine(name, text)
		return
	}
	b.redraw()
}

// keep writes a line that stays.
func (b *Board) printLine(name, text string) {
	b.erase()
	fmt.Fprintf(b.out, "%6.1fs  %-12s %s\n", time.Since(b.startedAt).Seconds(), name, text)
	b.lastWrite = time.Now()
	b.redraw()
}

func (b *Board) tick(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.style == styleTerminal {
		b.redraw()
		return
	}
	if len(b.active) == 0 || now.Sub(b.lastWrite) < summaryInterval {
		return
	}
	var statuses []string
	for _, p := range b.active {
		statuses = append(statuses, p.name+": "+p.status)
	}
	b.printLine("", "in progress: "+strings.Join(statuses, "; "))
}

// erase takes away the lines that are redrawn.
func (b *Board) erase() {
	if b.statusLines > 0 {
		fmt.Fprintf(b.out, "\x1b[%dA\x1b[J", b.statusLines)
		b.statusLines = 0
	}
}

func (b *Board) redraw() {
	if b.style != styleTerminal {
		return
	}
	b.erase()
	width := b.columns() - 1
	for _, p := range b.active {
		line := fmt.Sprintf("%7s  %-12s %s", time.Since(p.startedAt).Round(time.Second), p.name, p.status)
		// A line that wraps would be two to the terminal and one to us.
		if runes := []rune(line); len(runes) > width {
			line = string(runes[:width])
		}
		fmt.Fprintln(b.out, line)
	}
	b.statusLines = len(b.active)
}
