-- +goose Up
ALTER TABLE fairlead_refused ADD COLUMN verdict varchar(64) COLLATE "C" NULL, ADD COLUMN blockers varchar(1000) COLLATE "C" NULL,
  ADD COLUMN plan_blockers varchar(1000) COLLATE "C" NULL, ADD COLUMN instance varchar(190) COLLATE "C" NULL;

-- +goose Down
ALTER TABLE fairlead_refused DROP COLUMN verdict, DROP COLUMN blockers, DROP COLUMN plan_blockers, DROP COLUMN instance;
