-- +goose Up
ALTER TABLE fairlead_bridge
  ADD COLUMN capacity varchar(1024) COLLATE "C" NOT NULL DEFAULT '';

-- +goose Down
ALTER TABLE fairlead_bridge DROP COLUMN capacity;
