package wallclock

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// stopTimeout is how long a process may take to stop, and how long its threads may take to leave the code being
// patched.
const stopTimeout = 10 * time.Second

// Shift offsets the wall clock of a process by d, truncated to seconds. A later call replaces the offset, and 0
// restores the machine's clock. It returns errors.ErrUnsupported on systems where this does not work.
func Shift(pid int, d time.Duration) error {
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		return fmt.Errorf("wall clocks of processes are shifted on linux/amd64 only: %w", errors.ErrUnsupported)
	}
	seconds := int64(d / time.Second)
	if seconds > math.MaxInt32 || seconds < math.MinInt32 {
		return fmt.Errorf("%s: does not fit 32 bits of seconds", d)
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("the memory of process %d: %w", pid, err)
	}
	defer func() { _ = memory.Close() }()
	entry, padding, err := findClockGettime(pid, memory)
	if err != nil {
		return err
	}
	// A busy thread is almost always inside the function, so its body stays intact. The new code goes into the padding
	// at the end of the vDSO, and only the function's first bytes become a jump to it. Later shifts change one operand.
	jump := binary.LittleEndian.AppendUint32([]byte{0xe9}, uint32(padding-entry-jumpSize))
	return whileOutsideRange(pid, entry+1, entry+jumpSize, func() error {
		if _, err := memory.WriteAt(shiftedClockCode(int32(seconds)), int64(padding)); err != nil {
			return err
		}
		_, err := memory.WriteAt(jump, int64(entry))
		return err
	})
}

const (
	// jumpSize is the size of a jmp instruction with a 32-bit offset.
	jumpSize = 5
	// maxPatchSize is how much of the vDSO's padding the new code may use.
	maxPatchSize = 32
)

// shiftedClockCode returns machine code for int clock_gettime(clockid_t edi, struct timespec *rsi) that adds seconds to
// CLOCK_REALTIME (0).
func shiftedClockCode(seconds int32) []byte {
	code := []byte{
		0xb8, 0xe4, 0, 0, 0, // mov eax, 228: clock_gettime
		0x0f, 0x05, // syscall, which preserves rdi and rsi
		0x85, 0xc0, // test eax, eax
		0x75, 0x0b, // jnz ret
		0x85, 0xff, // test edi, edi
		0x75, 0x07, // jnz ret
		0x48, 0x81, 0x06, // add qword ptr [rsi], seconds
	}
	code = append(code, byte(seconds), byte(seconds>>8), byte(seconds>>16), byte(seconds>>24))
	return append(code, 0xc3) // ret
}

// findClockGettime returns the address of the vDSO function that Go's runtime calls for the time, and of unused padding
// for its replacement.
func findClockGettime(pid int, memory *os.File) (entry, padding uint64, err error) {
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return 0, 0, err
	}
	for text := range strings.Lines(string(content)) {
		var begin, end uint64
		if !strings.HasSuffix(strings.TrimSpace(text), "[vdso]") {
			continue
		}
		if _, err := fmt.Sscanf(text, "%x-%x", &begin, &end); err != nil {
			return 0, 0, err
		}
		image := make([]byte, end-begin)
		if _, err := memory.ReadAt(image, int64(begin)); err != nil {
			return 0, 0, fmt.Errorf("the vDSO: %w", err)
		}
		file, err := elf.NewFile(bytes.NewReader(image))
		if err != nil {
			return 0, 0, fmt.Errorf("the vDSO: %w", err)
		}
		for _, segment := range file.Progs {
			if segment.Off+segment.Filesz > end-begin-maxPatchSize {
				return 0, 0, fmt.Errorf("the vDSO has no padding: %w", errors.ErrUnsupported)
			}
		}
		symbols, err := file.DynamicSymbols()
		if err != nil {
			return 0, 0, fmt.Errorf("the vDSO: %w", err)
		}
		for _, s := range symbols {
			if s.Name == "__vdso_clock_gettime" {
				return begin + s.Value, end - maxPatchSize, nil
			}
		}
	}
	return 0, 0, fmt.Errorf("process %d has no vDSO that tells the time: %w", pid, errors.ErrUnsupported)
}

// whileOutsideRange calls f while the process is stopped and none of its threads is executing in [from, to).
func whileOutsideRange(pid int, from, to uint64, f func() error) error {
	for deadline := time.Now().Add(stopTimeout); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		done, err := whileStopped(pid, func() (bool, error) {
			outside, err := isOutsideRange(pid, from, to)
			if err != nil || !outside {
				return false, err
			}
			return true, f()
		})
		if done || err != nil {
			return err
		}
	}
	return fmt.Errorf("process %d did not leave its vDSO within %s", pid, stopTimeout)
}

// whileStopped stops the process, calls f, and resumes the process.
func whileStopped(pid int, f func() (bool, error)) (done bool, err error) {
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return false, fmt.Errorf("process %d: %w", pid, err)
	}
	defer func() { err = errors.Join(err, syscall.Kill(pid, syscall.SIGCONT)) }()
	for deadline := time.Now().Add(stopTimeout); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if all, err := isStopped(pid); all || err != nil {
			if err != nil {
				return false, err
			}
			return f()
		}
	}
	return false, fmt.Errorf("process %d did not stop within %s", pid, stopTimeout)
}

// isStopped reports whether all threads of a process are stopped.
func isStopped(pid int) (bool, error) {
	return allThreads(pid, "stat", func(content string) (bool, error) {
		_, rest, _ := strings.Cut(content[max(strings.LastIndexByte(content, ')'), 0):], " ")
		return strings.HasPrefix(rest, "T"), nil
	})
}

// isOutsideRange reports whether no thread of a stopped process is executing in [from, to).
func isOutsideRange(pid int, from, to uint64) (bool, error) {
	return allThreads(pid, "syscall", func(content string) (bool, error) {
		fields := strings.Fields(content)
		if len(fields) < 2 {
			return false, nil // the thread is running
		}
		pc, err := strconv.ParseUint(strings.TrimPrefix(fields[len(fields)-1], "0x"), 16, 64)
		return pc < from || pc >= to, err
	})
}

// allThreads reports whether predicate is true for the content of each thread's file in /proc.
func allThreads(pid int, file string, predicate func(content string) (bool, error)) (bool, error) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/%s", pid, file))
	if err != nil || len(threads) == 0 {
		return false, fmt.Errorf("process %d has no threads (%w)", pid, errors.Join(err, os.ErrProcessDone))
	}
	for _, thread := range threads {
		content, err := os.ReadFile(thread)
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // the thread has exited
		}
		if err != nil {
			return false, err
		}
		if ok, err := predicate(string(content)); !ok || err != nil {
			return false, err
		}
	}
	return true, nil
}
