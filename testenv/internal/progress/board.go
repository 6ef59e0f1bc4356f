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
const Variable = "FAIRLEAD_PROGRESS"

// halfMinute is the pause between two lines on what is still at work, where lines are kept.
const halfMinute = 30 * time.Second

// style is how a Board writes.
type style int

const (
	steps    style = iota // a line for each step
	sparse                // a line for what is done, and one each half minute for the rest
	redrawn               // lines that change in place
	fallback = 80         // columns of a terminal that does not say how many it has
)

// part is something at work.
type part struct {
	name, doing string
	since       time.Time
}

// Board writes what parts are doing. It may be used by several goroutines. Close ends it.
type Board struct {
	started time.Time
	columns func() int
	done    chan struct{}
	ended   chan struct{}

	mu      sync.Mutex
	out     io.Writer
	style   style
	working []*part
	drawn   int // lines that are redrawn
	written time.Time
}

// New makes a board that writes to out.
func New(out io.Writer) *Board {
	b := &Board{out: out, style: steps, columns: func() int { return fallback }}
	if file, isFile := out.(*os.File); isFile && os.Getenv(Variable) != "steps" {
		b.style = sparse
		if term.IsTerminal(int(file.Fd())) && os.Getenv("TERM") != "dumb" {
			b.style = redrawn
			b.columns = func() int {
				if width, _, err := term.GetSize(int(file.Fd())); err == nil && width > 0 {
					return width
				}
				return fallback
			}
		}
	}
	b.run()
	return b
}

// run starts the goroutine that keeps times current.
func (b *Board) run() {
	b.started, b.done, b.ended = time.Now(), make(chan struct{}), make(chan struct{})
	b.written = b.started
	go func() {
		defer close(b.ended)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-b.done:
				return
			case now := <-tick.C:
				b.tick(now)
			}
		}
	}()
}

// Close takes the lines that change away, so that others may write. The board is not used afterwards.
func (b *Board) Close() {
	close(b.done)
	<-b.ended
	b.mu.Lock()
	defer b.mu.Unlock()
	b.working = nil
	b.redraw()
}

// Begin says what a part does now.
func (b *Board) Begin(name, format string, arguments ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	text := fmt.Sprintf(format, arguments...)
	for _, p := range b.working {
		if p.name == name {
			if p.doing != text {
				p.doing = text
				b.step(name, text)
			}
			return
		}
	}
	b.working = append(b.working, &part{name: name, doing: text, since: time.Now()})
	b.step(name, text)
}

// Ready says that a part is done, and how.
func (b *Board) Ready(name, format string, arguments ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.end(name)
	b.keep(name, fmt.Sprintf(format, arguments...))
}

// Drop forgets a part of which nothing is to be said any more.
func (b *Board) Drop(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.end(name)
	b.redraw()
}

// Note says something that belongs to no part.
func (b *Board) Note(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.keep("", text)
}

func (b *Board) end(name string) {
	for i, p := range b.working {
		if p.name == name {
			b.working = append(b.working[:i:i], b.working[i+1:]...)
			return
		}
	}
}

// step shows a change of what a part is doing.
func (b *Board) step(name, text string) {
	if b.style == steps {
		b.keep(name, text)
		return
	}
	b.redraw()
}

// keep writes a line that stays.
func (b *Board) keep(name, text string) {
	b.erase()
	fmt.Fprintf(b.out, "%6.1fs  %-12s %s\n", time.Since(b.started).Seconds(), name, text)
	b.written = time.Now()
	b.redraw()
}

func (b *Board) tick(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.style == redrawn {
		b.redraw()
		return
	}
	if len(b.working) == 0 || now.Sub(b.written) < halfMinute {
		return
	}
	var doing []string
	for _, p := range b.working {
		doing = append(doing, p.name+": "+p.doing)
	}
	b.keep("", "in progress: "+strings.Join(doing, "; "))
}

// erase takes away the lines that are redrawn.
func (b *Board) erase() {
	if b.drawn > 0 {
		fmt.Fprintf(b.out, "\x1b[%dA\x1b[J", b.drawn)
		b.drawn = 0
	}
}

func (b *Board) redraw() {
	if b.style != redrawn {
		return
	}
	b.erase()
	width := b.columns() - 1
	for _, p := range b.working {
		line := fmt.Sprintf("%7s  %-12s %s", time.Since(p.since).Round(time.Second), p.name, p.doing)
		// A line that wraps would be two to the terminal and one to us.
		if runes := []rune(line); len(runes) > width {
			line = string(runes[:width])
		}
		fmt.Fprintln(b.out, line)
	}
	b.drawn = len(b.working)
}
