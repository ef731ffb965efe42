-- This query lists the logs that have lost entries, for example in a failed restore. It reads all entries.
-- If Config.Schema is set, replace "goferry." below.
--
-- lost_entries counts the entries that have not been trimmed, but are missing or have lost their contents. It must
-- be 0, unless your own codec writes bodies that look trimmed: empty, or eight bytes that begin with a zero.
--
-- forgotten_ids counts the trimmed entries whose IDs are gone. It must be 0, except in services that have run
-- retention, and in goferry's own namespaces.
--
-- Run the query early and keep its result, because after a trim a lost entry counts only as a forgotten ID.
--
-- Only a backup has the lost data. If a client repeats the request of a lost entry, it fails or is applied again, so
-- check the state of each damaged key. Views, retention and ferryctl copy stop at a lost entry, and do not always
-- report it as the cause.

SELECT kind, key, len - first - intact AS lost_entries, first - trimmed AS forgotten_ids
FROM goferry.log, LATERAL (
    SELECT count(*) FILTER (WHERE pos < first) AS trimmed,
        count(*) FILTER (WHERE pos >= first AND body <> '' AND NOT (length(body) = 8 AND body < '\x01')) AS intact
    FROM goferry.entry WHERE entry.log = log.id
) AS stored
WHERE key IS NOT NULL AND intact + trimmed < len ORDER BY lost_entries DESC, kind, key;
