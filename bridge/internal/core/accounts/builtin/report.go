package builtin

import (
	"encoding/json"
	"fmt"
	"slices"
)

// Report lists the built-in accounts of one Clouddriver replica.
type Report struct {
	// Host names the replica in messages. It is empty if the replica does not report owners.
	Host string
	// PropertyNames lists the properties that the replica's Kubernetes accounts have, including unknown properties.
	PropertyNames []string
	// ReportsPolls is false if the replica does not set Account.Polls.
	ReportsPolls bool
	Accounts     []Account
}

// reportEntry is an element of a stored report. A report is a list of accounts, so the replica's
// own fields are in an entry without a name, which conflicts with no account.
type reportEntry struct {
	Account

	Host          string   `json:"host,omitempty"`
	PropertyNames []string `json:"propertyNames,omitempty"`
	ReportsPolls  bool     `json:"reportsPolls,omitempty"`
}

func (r Report) encode() (string, error) {
	var entries []reportEntry
	if r.hasOwners() {
		header := reportEntry{Host: r.Host, PropertyNames: r.PropertyNames, ReportsPolls: r.ReportsPolls}
		entries = append(entries, header)
	}
	for _, a := range r.Accounts {
		entries = append(entries, reportEntry{Account: a})
	}
	text, err := json.Marshal(entries)
	return string(text), err
}

func decodeReport(text string) (Report, error) {
	var entries []reportEntry
	if err := json.Unmarshal([]byte(text), &entries); err != nil {
		return Report{}, fmt.Errorf("cannot decode Clouddriver's built-in accounts: %w", err)
	}
	var report Report
	for _, entry := range entries {
		if entry.Host == "" {
			report.Accounts = append(report.Accounts, entry.Account)
			continue
		}
		report.Host = entry.Host
		report.PropertyNames = entry.PropertyNames
		report.ReportsPolls = entry.ReportsPolls
	}
	return report, nil
}

func (r Report) hasOwners() bool { return r.Host != "" }

// findKubernetesAccount returns the definition that Clouddriver uses for a name, or nil.
func (r Report) findKubernetesAccount(name string) *Account {
	i := slices.IndexFunc(r.Accounts, func(a Account) bool { return a.isReplaceableBy(name) })
	if i < 0 {
		return nil
	}
	return &r.Accounts[i]
}
