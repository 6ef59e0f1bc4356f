package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/proto/logs"
)

// HealthCheck is the result of one health check.
type HealthCheck struct {
	// Name is a short, stable identifier, such as "session" or "account prod".
	Name string
	// Problem describes the failure. It is empty if the check passed.
	Problem string
}

// BuildInfo is the agent's build information.
type BuildInfo struct {
	Version   string `json:"version"`
	Commit    string `json:"commit,omitempty"`
	GoVersion string `json:"goVersion,omitempty"`
}

// ConfigStatus describes the active configuration.
type ConfigStatus struct {
	// Files are the files that the configuration was loaded from.
	Files     []string  `json:"files"`
	AppliedAt time.Time `json:"applied"`
	// Problem explains why the latest version of the files was not applied. It is empty if that version is active.
	Problem string `json:"problem,omitempty"`
	// SectionsNeedingRestart lists the configuration sections whose changes take effect only after the agent restarts.
	SectionsNeedingRestart []string `json:"afterRestart,omitempty"`
}

// These constants are the values of AccountState.Name. They match the account states of the Armory Scale Agent.
const (
	StateConfigLoaded   = "ConfigLoaded"
	StateHealthy        = "Healthy"
	StateDiscoveryError = "DiscoveryError"
)

// AccountStatus is the status of one account. Its JSON field names match the query parameters with which the Armory
// Scale Agent filters accounts, such as Config.Name.
type AccountStatus struct {
	Config AccountConfig `json:"Config"`
	State  AccountState  `json:"State"`
	// WatchedKinds lists the watched kinds. ServerURL and ServerVersion describe the API server.
	WatchedKinds  []string      `json:"Kinds"`
	ServerURL     string        `json:"Server,omitempty"`
	ServerVersion string        `json:"Version,omitempty"`
	Watches       []WatchStatus `json:"-"`
	// ListFailures holds the kinds and namespaces that cannot be listed or watched.
	ListFailures []ListFailure `json:"ListFailures,omitempty"`
}

// ListFailure identifies resources that cannot be listed or watched. An empty kind or namespace stands for all.
type ListFailure struct {
	Kind      string `json:"Kind,omitempty"`
	Namespace string `json:"Namespace,omitempty"`
	Reason    string `json:"Reason"`
}

// AccountConfig is the non-sensitive part of an account's configuration.
type AccountConfig struct {
	Name       string   `json:"Name"`
	Dynamic    bool     `json:"Dynamic"`
	Namespaces []string `json:"Namespaces,omitempty"`
}

// AccountState is the health of an account.
type AccountState struct {
	Name  string `json:"Name"`
	Error string `json:"Error,omitempty"`
}

// WatchStatus is the status of one watched kind in an account.
type WatchStatus struct {
	Kind string `json:"kind"`
	// State is the state of the watch, such as "listing", "live" or "forbidden". See cluster.KindStatus.State for all
	// values.
	State          string    `json:"state"`
	StateChangedAt time.Time `json:"since"`
	ObjectCount    int       `json:"objects"`
	RelistCount    int       `json:"relists"`
	ResumeCount    int       `json:"resumes"`
	SkippedCount   int       `json:"skipped,omitempty"`
	Error          string    `json:"error,omitempty"`
	// DeniedNamespaces lists the namespaces that are skipped because access is forbidden.
	DeniedNamespaces []string `json:"deniedNamespaces,omitempty"`
}

// OperationStatus describes an operation in progress.
type OperationStatus struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	// Verb and Target describe the operation, for example "apply" and "deployment default/web".
	Verb      string    `json:"verb"`
	Target    string    `json:"target,omitempty"`
	StartedAt time.Time `json:"started"`
	Deadline  time.Time `json:"deadline,omitzero"`
	Canceled  bool      `json:"cancelled,omitempty"`
}

// writeJSON writes v as JSON. It escapes terminal control characters, because v contains text from clusters.
func writeJSON(w http.ResponseWriter, v any) {
	document, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	// Ignore the error, because a write fails only if the client has disconnected.
	_, _ = w.Write(append(logs.JSON(document), '\n'))
}

// healthHandler returns a handler that writes one line for each check, with status 503 if any check fails.
func (s *Server) healthHandler(sources ...func() []HealthCheck) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		var text strings.Builder
		status := http.StatusOK
		for _, source := range sources {
			if source == nil {
				continue
			}
			for _, c := range source() {
				if c.Problem == "" {
					fmt.Fprintf(&text, "[+] %s ok\n", c.Name)
					continue
				}
				status = http.StatusServiceUnavailable
				fmt.Fprintf(&text, "[-] %s: %s\n", c.Name, strings.ReplaceAll(c.Problem, "\n", " "))
			}
		}
		if status == http.StatusOK {
			text.WriteString("ok\n")
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.WriteHeader(status)
		_, _ = w.Write([]byte(logs.EscapeControlCharacters(text.String())))
	}
}

func (s *Server) sortedAccounts() []AccountStatus {
	if s.sources.Accounts == nil {
		return []AccountStatus{}
	}
	all := s.sources.Accounts()
	slices.SortFunc(all, func(a, b AccountStatus) int { return strings.Compare(a.Config.Name, b.Config.Name) })
	return all
}

func (s *Server) handleAccounts(w http.ResponseWriter, r *http.Request) {
	selected, err := selectAccounts(s.sortedAccounts(), r.URL.Query())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	writeJSON(w, selected)
}

// selectAccounts filters and paginates accounts. It also accepts "offtset", the Armory Scale Agent's spelling of
// offset.
func selectAccounts(all []AccountStatus, query url.Values) ([]AccountStatus, error) {
	limit, offset := len(all), 0
	selected := all
	for name, values := range query {
		value := values[0]
		keep := func(AccountStatus) bool { return true }
		var err error
		switch name {
		case "Config.Name":
			keep = func(a AccountStatus) bool { return a.Config.Name == value }
		case "State.Name":
			keep = func(a AccountStatus) bool { return a.State.Name == value }
		case "Config.Dynamic":
			var dynamic bool
			dynamic, err = strconv.ParseBool(value)
			keep = func(a AccountStatus) bool { return a.Config.Dynamic == dynamic }
		case "limit":
			limit, err = strconv.Atoi(value)
		case "offset", "offtset":
			offset, err = strconv.Atoi(value)
		default:
			return nil, fmt.Errorf(
				"unknown parameter %q; valid parameters are Config.Name, Config.Dynamic, State.Name, limit and offset", name)
		}
		if err != nil || limit < 0 || offset < 0 {
			return nil, fmt.Errorf("parameter %s: invalid value %q", name, value)
		}
		selected = slices.DeleteFunc(slices.Clone(selected), func(a AccountStatus) bool { return !keep(a) })
	}
	selected = selected[min(offset, len(selected)):]
	return selected[:min(limit, len(selected))], nil
}

func (s *Server) handleAccountVersion(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	for _, a := range s.sortedAccounts() {
		if a.Config.Name != name {
			continue
		}
		if a.ServerVersion == "" {
			http.Error(w, logs.EscapeControlCharacters(fmt.Sprintf("the agent has not reached the API server for account %q yet: %s", name,
				a.State.Error)), http.StatusServiceUnavailable)
			return
		}
		writeJSON(w, map[string]string{"account": name, "version": a.ServerVersion})
		return
	}
	http.Error(w, fmt.Sprintf("this agent does not serve account %q", name), http.StatusNotFound)
}

// handleWatches serves the watches, grouped by account and state.
func (s *Server) handleWatches(w http.ResponseWriter, _ *http.Request) {
	grouped := map[string]map[string][]WatchStatus{}
	for _, a := range s.sortedAccounts() {
		states := map[string][]WatchStatus{}
		for _, watch := range a.Watches {
			states[watch.State] = append(states[watch.State], watch)
		}
		grouped[a.Config.Name] = states
	}
	writeJSON(w, grouped)
}

func (s *Server) handleOperations(w http.ResponseWriter, _ *http.Request) {
	operations := []OperationStatus{}
	if s.sources.Operations != nil {
		operations = append(operations, s.sources.Operations()...)
	}
	slices.SortFunc(operations, func(a, b OperationStatus) int { return a.StartedAt.Compare(b.StartedAt) })
	writeJSON(w, operations)
}
