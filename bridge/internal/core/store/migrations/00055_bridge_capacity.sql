-- +goose Up
ALTER TABLE fairlead_bridge
  ADD COLUMN capacity varchar(1024) NOT NULL DEFAULT '' COMMENT 'JSON, with the limits and the load at the last heartbeat';

-- +goose Down
ALTER TABLE fairlead_bridge DROP COLUMN capacity;
