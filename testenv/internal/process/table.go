package process

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// MarkVariable is the environment variable that identifies a table's processes.
const MarkVariable = "FAIRLEAD_TESTENV_MARK"

// Spec describes how to start a process. It is stored in the table, so that the process can be restarted.
type Spec struct {
	// Name is unique within the table ("agent-1").
	Name string   `json:"name"`
	Args []string `json:"args"`
	// Dir is the working directory.
	Dir string `json:"dir"`
	// Env is the environment, to which PATH, LANG and HOME (set to Dir) are added. Nothing else is inherited, so the
	// user's credentials cannot leak. Env is stored in the table and must not contain secrets.
	Env []string `json:"env,omitempty"`
	// Health describes the process's readiness check. The table only stores it.
	Health string `json:"health,omitempty"`
	// Log is the file to which standard output and standard error are appended.
	Log string `json:"log"`
	// DiesWithParent stops the process when its parent exits for any reason. The kernel ties this to the starting
	// thread, which Go only terminates if a goroutine exits while locked to it.
	DiesWithParent bool `json:"-"`
	// KillWithParent makes DiesWithParent use SIGKILL instead of SIGTERM. It is for processes that have no children and
	// whose files may be deleted at any time.
	KillWithParent bool `json:"abrupt,omitempty"`
	// User, unless it is 0, is the user and group ID under which the process runs.
	User uint32 `json:"user,omitempty"`
	// StopSignal, if set, replaces SIGTERM as the request for a graceful shutdown.
	StopSignal syscall.Signal `json:"stopSignal,omitempty"`
	// AbortSignal, if set, makes the process and its children exit without a shutdown. It precedes SIGKILL, and is
	// also the signal of DiesWithParent.
	AbortSignal syscall.Signal `json:"abortSignal,omitempty"`
}

// Process is the table's record of a started process.
type Process struct {
	Spec
	PID int `json:"pid"`
	// StartTicks is the process's start time, in clock ticks since boot.
	StartTicks uint64 `json:"started"`
	// BootID is the machine's boot ID when the process started.
	BootID string `json:"boot"`

	mark string
}

// Table is a directory of process records.
type Table struct {
	dir, mark string
}

// OpenTable opens the table in dir, and creates it if necessary.
func OpenTable(dir string) (*Table, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "mark")
	mark, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		random := make([]byte, 12)
		if _, err := rand.Read(random); err != nil {
			return nil, err
		}
		mark = []byte(hex.EncodeToString(random))
		err = writeFileAtomically(path, mark)
	}
	if err != nil {
		return nil, err
	}
	if len(mark) == 0 {
		return nil, fmt.Errorf("%s is empty: remove the directory", path)
	}
	return &Table{dir: dir, mark: string(mark)}, nil
}

// Start starts a process and records it under spec.Name.
func (t *Table) Start(spec Spec) (*Process, error) {
	if old, err := t.Get(spec.Name); err == nil && old.Alive() {
		return nil, fmt.Errorf("%s is running already (process %d)", spec.Name, old.PID)
	}
	log, err := os.OpenFile(spec.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	null, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	defer func() { _ = null.Close() }()

	attributes := &syscall.SysProcAttr{Setpgid: true}
	if spec.User != 0 {
		attributes.Credential = &syscall.Credential{Uid: spec.User, Gid: spec.User}
	}
	if spec.DiesWithParent {
		attributes.Pdeathsig = cmp.Or(spec.AbortSignal, syscall.SIGTERM) // lets a control plane stop its own children
		if spec.KillWithParent {
			attributes.Pdeathsig = syscall.SIGKILL
		}
	}
	child, err := os.StartProcess(spec.Args[0], spec.Args, &os.ProcAttr{
		Dir: spec.Dir,
		Env: append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + spec.Dir, "LANG=C.UTF-8", MarkVariable + "=" +
			t.mark}, spec.Env...),
		Files: []*os.File{null, log, log},
		Sys:   attributes,
	})
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", spec.Name, err)
	}
	p := &Process{Spec: spec, PID: child.Pid, BootID: bootID(), mark: t.mark}
	if stat, err := readStat(child.Pid); err == nil {
		p.StartTicks = stat.startTicks
	}
	content, err := json.MarshalIndent(p, "", "  ")
	if err == nil {
		err = writeFileAtomically(t.path(spec.Name), content)
	}
	if err != nil {
		_ = child.Kill()
		return nil, fmt.Errorf("remember %s: %w", spec.Name, err)
	}
	return p, nil
}

// Get returns the named process, whether or not it is still running.
func (t *Table) Get(name string) (*Process, error) {
	content, err := os.ReadFile(t.path(name))
	if err != nil {
		return nil, err
	}
	p := &Process{mark: t.mark}
	if err := json.Unmarshal(content, p); err != nil {
		return nil, fmt.Errorf("%s: %w", t.path(name), err)
	}
	return p, nil
}

// List returns all recorded processes, sorted by name.
func (t *Table) List() ([]*Process, error) {
	files, err := filepath.Glob(filepath.Join(t.dir, "*.json"))
	if err != nil {
		return nil, err
	}
	slices.Sort(files)
	var all []*Process
	for _, file := range files {
		p, err := t.Get(strings.TrimSuffix(filepath.Base(file), ".json"))
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

// Remove deletes the record of a process.
func (t *Table) Remove(name string) error { return os.Remove(t.path(name)) }

func (t *Table) path(name string) string { return filepath.Join(t.dir, name+".json") }

// writeFileAtomically writes a file so that readers never see partial content.
func writeFileAtomically(path string, content []byte) error {
	tempFile := path + ".part"
	if err := os.WriteFile(tempFile, content, 0o600); err != nil {
		return err
	}
	return os.Rename(tempFile, path)
}
