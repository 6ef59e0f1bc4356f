package figure

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// Resident is a process's resident memory now and at its peak, in MiB.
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

// ForgetPeak makes a process's resident memory of now its peak (proc(5), clear_refs).
func ResetPeakMemory(pid int) error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0o200)
}

// Processor is the processor time that a process has used, in seconds; 0 if it has ended.
func CPUSeconds(pid int) float64 {
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	// After the name in parentheses come state, … and, as 12th and 13th, user and system time in ticks of 10 ms.
	_, rest, _ := strings.Cut(string(content), ") ")
	fields := strings.Fields(rest)
	ticks := 0.0
	for _, f := range fields[11:13] {
		n, _ := strconv.ParseFloat(f, 64)
		ticks += n
	}
	return ticks / 100
}
