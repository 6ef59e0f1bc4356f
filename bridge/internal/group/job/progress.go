package job

import "time"

// minProgressInterval is the minimum time between two ordinary lines. maxProgressInterval is the time after which an
// unchanged line is repeated, to show that the task is still running.
const minProgressInterval, maxProgressInterval = 5 * time.Second, time.Minute

// Progress limits the lines that a rollout or a rollback writes to its task log. The zero value discards all lines.
type Progress struct {
	Group    string
	Send     func(line string)
	LastLine string

	lastSentAt time.Time
}

// IsDue reports whether it is time for another ordinary line.
func (p *Progress) IsDue() bool { return time.Since(p.lastSentAt) >= minProgressInterval }

// Report sends a line unless it is empty or was sent recently, and reports whether it did.
func (p *Progress) Report(line string) bool {
	if p.Send == nil || line == "" || line == p.LastLine && time.Since(p.lastSentAt) < maxProgressInterval {
		return false
	}
	p.LastLine, p.lastSentAt = line, time.Now()
	p.Send("group " + p.Group + ": " + line)
	return true
}
