-- +goose Up

-- Everything that an agent says of itself, so that one more fact about agents needs no column. Bridges of earlier versions leave it out.
ALTER TABLE fairlead_agent ADD COLUMN described text COMMENT 'fairlead.link.v1.Agent as JSON';

-- +goose Down
ALTER TABLE fairlead_agent DROP COLUMN described;
