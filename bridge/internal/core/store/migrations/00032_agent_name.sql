-- +goose Up

-- The agent column identifies a process and means nothing to a user. Older bridges leave the name empty.
ALTER TABLE fairlead_operation
  ADD COLUMN agent_name varchar(255) NOT NULL DEFAULT '' COMMENT 'name of the agent that received the operation';

-- +goose Down
ALTER TABLE fairlead_operation DROP COLUMN agent_name;
