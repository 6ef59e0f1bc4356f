-- +goose Up

-- What the agent can do, for lists of agents: those without an account have no row that says it.
ALTER TABLE fairlead_agent ADD COLUMN capability int unsigned NOT NULL DEFAULT 0;

-- +goose Down
ALTER TABLE fairlead_agent DROP COLUMN capability;
