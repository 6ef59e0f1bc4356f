-- +goose Up

-- Store.convertRows runs before this file, and copies these results into the plans of their rollouts. Bridges of 0.7.0
-- need both tables to exist.
DELETE FROM fairlead_group_part;
DELETE FROM fairlead_scrub;

-- +goose Down
