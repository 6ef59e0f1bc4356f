package measurement

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// ResidentMemory returns the current and peak resident memory of a process, in MiB.
func ResidentMemory(pid int) (now, peak float64, err error) {
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(content)) {
		var kibibytes float64
		if rest, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			_, err = fmt.Sscan(rest, &kibibytes)
			now = kibibytes / 1024
		} else if rest, ok := strings.CutPrefix(line, "VmHWM:"); ok {
			_, err = fmt.Sscan(rest, &kibibytes)
			peak = kibibytes / 1024
		}
		if err != nil {
			return 0, 0, err
		}
	}
	return now, peak, nil
}

// ResetPeakMemory resets the peak resident memory of a process to its current value. See clear_refs in proc(5).
func ResetPeakMemory(pid int) error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0o200)
}

// CPUSeconds returns the CPU time that a process has used, or 0 if the process has exited.
func CPUSeconds(pid int) float64 {
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	// User and system time, in ticks of 10 ms, are the 12th and 13th fields after the name in parentheses.
	_, rest, _ := strings.Cut(string(content), ") ")
	fields := strings.Fields(rest)
	ticks := 0.0
	for _, f := range fields[11:13] {
		n, _ := strconv.ParseFloat(f, 64)
		ticks += n
	}
	return ticks / 100
}
