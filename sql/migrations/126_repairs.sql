-- The events that a row of hotlist_repairs has merged: the time for each partition, and under '' for the whole queue.
ALTER TABLE queen.hotlist_repairs ADD COLUMN events jsonb;
