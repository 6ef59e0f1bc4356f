-- +goose Up

-- Where agents reach this bridge alone, which those are told that another one sends away; empty: they only know what stands before all bridges.
ALTER TABLE fairlead_bridge ADD COLUMN agents varchar(255) NOT NULL DEFAULT '' COMMENT 'host:port for agents';

-- +goose Down
ALTER TABLE fairlead_bridge DROP COLUMN agents;
