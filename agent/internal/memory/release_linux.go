package memory

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// memoryRegion is a range of the address space.
type memoryRegion struct{ start, length uintptr }

// release drops the binary's code and read-only data pages from resident memory. They are clean copies of the file, so
// the kernel reloads them on access and nothing is lost.
func release() error {
	program, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return err
	}
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return err
	}
	regions, err := cleanReadOnlyRegions(bytes.NewReader(maps), program)
	if err != nil {
		return err
	}
	for _, a := range regions {
		if _, _, errno := syscall.Syscall(syscall.SYS_MADVISE, a.start, a.length, syscall.MADV_DONTNEED); errno != 0 {
			return fmt.Errorf("madvise: %w", errno)
		}
	}
	return nil
}

// cleanReadOnlyRegions returns the read-only, unmodified mappings of file in smaps; see proc(5). Read-only does not
// imply unmodified: the dynamic linker relocates some pages before it protects them, and releasing those would lose the
// relocations.
func cleanReadOnlyRegions(smaps io.Reader, file string) (regions []memoryRegion, err error) {
	var candidate *memoryRegion
	isZero := map[string]bool{}
	flush := func() {
		if candidate != nil && isZero["Anonymous:"] && isZero["Swap:"] {
			regions = append(regions, *candidate)
		}
		candidate = nil
		clear(isZero)
	}
	lines := bufio.NewScanner(smaps)
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		switch {
		case len(fields) >= 2 && strings.HasSuffix(fields[0], ":"):
			// Parse an attribute line, such as "Anonymous: 0 kB".
			isZero[fields[0]] = fields[1] == "0"
		case len(fields) >= 2 && strings.Contains(fields[0], "-"):
			flush()
			// Parse a mapping line, such as "00400000-01dcc000 r-xp 00000000 fe:00 11356003 /usr/bin/fairlead-agent".
			if len(fields) < 6 || strings.Join(fields[5:], " ") != file || len(fields[1]) < 4 || fields[1][:2] != "r-" {
				continue
			}
			if candidate, err = parseRegion(fields[0]); err != nil {
				return nil, err
			}
		}
	}
	flush()
	return regions, lines.Err()
}

func parseRegion(text string) (*memoryRegion, error) {
	from, to, _ := strings.Cut(text, "-")
	start, err := strconv.ParseUint(from, 16, 64)
	if err != nil {
		return nil, fmt.Errorf("smaps: mapping %q: %w", text, err)
	}
	end, err := strconv.ParseUint(to, 16, 64)
	if err != nil || end <= start {
		return nil, fmt.Errorf("smaps: invalid mapping %q", text)
	}
	return &memoryRegion{uintptr(start), uintptr(end - start)}, nil
}
