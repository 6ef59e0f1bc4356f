package store

import (
	"context"
	"fmt"
)

var (
	addAgentUpgradeStmt = statement{
		name: "add agent upgrade", indexName: "PRIMARY",
		text: `INSERT INTO fairlead_agent_upgrade (id, account, namespace, deployment, bridge, caller, expires)
 VALUES (?, ?, ?, ?, ?, ?, ?)`,
	}
	agentUpgradesStmt = statement{
		name: "agent upgrades", indexName: "PRIMARY",
		text: `SELECT id, account, namespace, deployment, bridge, caller, expires FROM fairlead_agent_upgrade
 ORDER BY id`,
	}
	deleteAgentUpgradeStmt = statement{
		name: "delete agent upgrade", indexName: "PRIMARY",
		text: `DELETE FROM fairlead_agent_upgrade WHERE id = ?`,
	}
)

// AgentUpgrade is an upgrade whose Deployment is not known to be cleaned up.
type AgentUpgrade struct {
	ID, Account, Namespace, Deployment, Bridge, User string
	// ExpiresAt is when the bridge stops working on the upgrade, in Unix milliseconds of that bridge's clock.
	ExpiresAt int64
}

// AddAgentUpgrade records an upgrade before it starts.
func (s *Store) AddAgentUpgrade(ctx context.Context, u AgentUpgrade) error {
	if _, err := s.db.ExecContext(ctx, addAgentUpgradeStmt.text, u.ID, u.Account, u.Namespace, u.Deployment, u.Bridge,
		u.User, u.ExpiresAt); err != nil {
		return fmt.Errorf("cannot record the upgrade in the database: %w", err)
	}
	return nil
}

// AgentUpgrades returns all recorded upgrades.
func (s *Store) AgentUpgrades(ctx context.Context) ([]AgentUpgrade, error) {
	rows, err := s.db.QueryContext(ctx, agentUpgradesStmt.text)
	if err != nil {
		return nil, fmt.Errorf("cannot read the agent upgrades: %w", err)
	}
	return scanList(rows, func(u *AgentUpgrade) []any {
		return []any{&u.ID, &u.Account, &u.Namespace, &u.Deployment, &u.Bridge, &u.User, &u.ExpiresAt}
	})
}

// DeleteAgentUpgrade deletes the record of an upgrade, if it exists.
func (s *Store) DeleteAgentUpgrade(ctx context.Context, id string) error {
	if _, err := s.db.ExecContext(ctx, deleteAgentUpgradeStmt.text, id); err != nil {
		return fmt.Errorf("cannot delete the record of an agent upgrade: %w", err)
	}
	return nil
}
