package process

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// procStat holds the fields of /proc/PID/stat that identify a process.
type procStat struct {
	state      byte
	parent     string
	threads    string
	startTicks uint64   // clock ticks since boot
	cpuTicks   []string // of the process and of its children that have exited
}

func readStat(pid int) (procStat, error) {
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return procStat{}, err
	}
	// The second field is the program name in parentheses, and may itself contain spaces and parentheses.
	end := bytes.LastIndexByte(content, ')')
	fields := strings.Fields(string(content[end+1:]))
	const state, parent, threads, started = 0, 1, 17, 19 // fields 3, 4, 20 and 22 of proc(5)
	if end < 0 || len(fields) <= started {
		return procStat{}, errors.New("unreadable /proc/PID/stat")
	}
	ticks, err := strconv.ParseUint(fields[started], 10, 64)
	return procStat{state: fields[state][0], parent: fields[parent], threads: fields[threads], startTicks: ticks,
		cpuTicks: fields[11:15]}, err
}

// Children returns the IDs of a process's children.
func Children(parent int) (children []int) {
	directories, _ := filepath.Glob("/proc/[0-9]*")
	for _, directory := range directories {
		pid, _ := strconv.Atoi(filepath.Base(directory))
		if s, err := readStat(pid); err == nil && s.parent == strconv.Itoa(parent) {
			children = append(children, pid)
		}
	}
	return children
}

// CPUTime returns the CPU time that a process and its children have used.
func CPUTime(pid int) (total time.Duration) {
	for _, pid := range append(Children(pid), pid) {
		s, _ := readStat(pid) // The time of a child that has exited moves to its parent.
		for _, field := range s.cpuTicks {
			ticks, _ := strconv.Atoi(field)
			total += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return total
}

func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}

// Alive reports whether the process is still running. It returns false if another process has reused the PID.
func (p *Process) Alive() bool {
	if p.PID <= 0 || p.BootID != bootID() {
		return false
	}
	s, err := readStat(p.PID)
	if err != nil || s.startTicks != p.StartTicks {
		return false
	}
	if s.state == 'Z' || s.state == 'X' {
		// The main thread has exited. Any other thread keeps the process's files and sockets open. Wait4 cannot detect
		// such a thread if another program started the process.
		if s.threads != "0" && s.threads != "1" {
			return true
		}
		// Reap the process if it is our child.
		reaped, err := syscall.Wait4(p.PID, nil, syscall.WNOHANG, nil)
		return err == nil && reaped == 0
	}
	// Start times have a resolution of 10 ms. The mark distinguishes processes that started within the same tick.
	marked, err := hasMark(p.PID, p.mark)
	if err == nil && !marked {
		// A process that exits during the read truncates its environment, before it closes its sockets.
		marked, err = hasMark(p.PID, p.mark)
	}
	return marked || err != nil
}

// errNoEnvironment means that a process is in the middle of exec, when its environment is briefly empty.
var errNoEnvironment = errors.New("it has no environment yet")

// hasMark reports whether a process has the mark in its environment. Only the process's user and root can read the
// environment.
func hasMark(pid int, mark string) (bool, error) {
	environment, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	if err != nil {
		return false, err
	}
	if len(environment) == 0 {
		return false, errNoEnvironment
	}
	for _, variable := range bytes.Split(environment, []byte{0}) {
		if string(variable) == MarkVariable+"="+mark {
			return true, nil
		}
	}
	return false, nil
}

// markedProcesses returns the running processes that have the table's mark, except the current process.
func (t *Table) markedProcesses() []*Process {
	directories, _ := filepath.Glob("/proc/[0-9]*")
	var found []*Process
	for _, directory := range directories {
		pid, err := strconv.Atoi(filepath.Base(directory))
		if err != nil || pid == os.Getpid() {
			continue
		}
		s, err := readStat(pid)
		if err != nil || s.state == 'Z' || s.state == 'X' {
			continue
		}
		if marked, err := hasMark(pid, t.mark); err == nil && marked {
			found = append(found, &Process{PID: pid, StartTicks: s.startTicks, BootID: bootID(), mark: t.mark})
		}
	}
	return found
}
