package inventory

import "strings"

// Application is the health of an application in a set of accounts.
type Application struct {
	Name string
	// Health is the worst health of any of its workloads.
	Health Health
	// Accounts counts the accounts by the health of their worst workload.
	Accounts Counts
	// UnhealthyAccounts names the accounts that count as failed or degraded.
	UnhealthyAccounts []string

	worst position
	// lastAccount and lastHealth are the account that was counted last, and how it was counted.
	lastAccount *AssessedAccount
	lastHealth  Health
}

// WorstWorkload returns a workload that has the application's health.
func (a *Application) WorstWorkload() Item { return a.worst.item() }

// Applications returns the applications that have workloads in the accounts, by lowercase name.
func (s Assessor) Applications(accounts []Account) map[string]*Application {
	applications := map[string]*Application{}
	for _, account := range accounts {
		t, assessed := account.table, s.Assess(account)
		for _, i := range t.workloads {
			name, h := t.text(t.records[i].application), assessed.health(i)
			key := strings.ToLower(name)
			a := applications[key]
			if a == nil {
				a = &Application{Name: name, Health: h, worst: position{assessed, i}}
				applications[key] = a
			}
			if h < a.Health {
				a.Health, a.worst = h, position{assessed, i}
			}
			if h.IsUnhealthy() && (a.lastAccount != assessed || !a.lastHealth.IsUnhealthy()) {
				a.UnhealthyAccounts = append(a.UnhealthyAccounts, account.Name)
			}
			if a.lastAccount == assessed {
				a.Accounts[a.lastHealth]--
				h = min(h, a.lastHealth)
			}
			a.Accounts[h]++
			a.lastAccount, a.lastHealth = assessed, h
		}
	}
	return applications
}
