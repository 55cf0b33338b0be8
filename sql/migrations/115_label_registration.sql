-- In a group's subscription to labels: the name of the queue at which its registration has stopped, or else null.
ALTER TABLE queen.consumer_groups_metadata ADD COLUMN registered_to text;
