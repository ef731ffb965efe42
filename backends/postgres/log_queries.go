package postgres

import "strings"

// logQueries are the statements for logs. What is said of [queries] holds for them.
type logQueries struct {
	lockViews, createLogs, appendToLogs, markBehind, moveMarks string
	showAdded, lockLogAt, lockMark                             string
	leaveOut                                                   string
	lockOutLogs, register, makeMarks                           string
	drop, dropSome                                             string
	lockLog, trimSome                                          string
	deleteLog, lockMarks, deleteSome                           string
	log, entries, behindView, parkedView                       string
	leftOut, progress, logKeys, lagOf                          string
	views, identities, restore                                 string
}

// waits says whether a mark has left out entries that are not parked.
const waits = `(mark.missed > 0 AND EXISTS (SELECT FROM SCHEMA.left_out WHERE left_out.log = mark.log AND left_out.view = mark.view AND NOT parked))`

// stall is the cause that is stored for the current offset of a mark.
const stall = `CASE WHEN stall_at = shown THEN stall ELSE '' END`

func newLogQueries(r *strings.Replacer) logQueries {
	// kinds, keys, fences, states, numbers of entries; and the entries: their operation, places,
	// ids, bodies. Stored are the logs that were written, with the operation of each.
	write := func(stored string) string {
		return r.Replace(`
WITH op AS (
	SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bytea[], $5::bigint[])
	WITH ORDINALITY AS op (kind, key, fence, state, added, n)
), ` + stored + `, written AS (
	INSERT INTO SCHEMA.entry (log, pos, id, body)
	SELECT log, pos, id, body FROM stored
	JOIN unnest($6::bigint[], $7::bigint[], $8::text[], $9::bytea[]) AS entry (n, pos, id, body) USING (n)
)
SELECT n, fence FROM stored`)
	}
	// The page of a listing of marks: kind, view, from, at most so many.
	marked := func(how string) string {
		return r.Replace(`
SELECT pg_is_in_recovery(), log, key FROM (SELECT) AS always LEFT JOIN (
	SELECT log, key FROM SCHEMA.mark JOIN SCHEMA.log ON log.id = log
	WHERE ` + how + ` AND key IS NOT NULL AND view = (SELECT id FROM SCHEMA.log_view WHERE kind = $1::text AND name = $2::text) AND log >= $3::bigint
	ORDER BY log LIMIT $4::int
) AS page ON true ORDER BY log`)
	}
	return logQueries{
		// Between this and its end a transaction misses no view: register waits for it. Reads and
		// backups wait for neither.
		lockViews: r.Replace(`LOCK TABLE SCHEMA.log_view IN ROW SHARE MODE`),

		createLogs: write(`
created AS (
	INSERT INTO SCHEMA.log (kind, key, fence, len, state)
	SELECT kind, key, nextval('SCHEMA.fence'), added, state FROM op ORDER BY kind COLLATE "C", key COLLATE "C", n
	ON CONFLICT (kind, key) DO NOTHING
	RETURNING kind, key, id, fence
), stored AS ( -- Of two for one key the first is inserted.
	SELECT min(n) AS n, id AS log, created.fence FROM created JOIN op USING (kind, key) GROUP BY id, created.fence
), marked AS (
	INSERT INTO SCHEMA.mark (log, view, fence, shown, behind)
	SELECT created.id, log_view.id, nextval('SCHEMA.fence'), 0, true FROM created JOIN SCHEMA.log_view USING (kind) WHERE name IS NOT NULL
)`),

		appendToLogs: write(`
held AS MATERIALIZED (
	SELECT n FROM SCHEMA.log JOIN op USING (kind, key, fence) ORDER BY kind, key FOR UPDATE OF log
), stored AS (
	UPDATE SCHEMA.log SET fence = nextval('SCHEMA.fence'), len = len + op.added, state = op.state
	FROM op JOIN held USING (n) WHERE log.kind = op.kind AND log.key = op.key AND log.fence = op.fence
	RETURNING n, log.id AS log, log.fence
)`),

		// kinds, keys. It flags the marks of the logs that the statement before it has written, and
		// returns them as they were: now all of them are behind. It is a statement of its own
		// because only one that begins when the logs are locked sees what the last move has made of
		// their marks.
		markBehind: r.Replace(`
WITH op AS (
	SELECT n, id, len FROM unnest($1::text[], $2::text[]) WITH ORDINALITY AS op (kind, key, n) JOIN SCHEMA.log USING (kind, key)
), flagged AS (
	UPDATE SCHEMA.mark SET behind = true, since = now() FROM op WHERE log = op.id AND NOT behind AND shown < len
)
SELECT n, name, fence, first, shown, missed, missed > 0 OR shown < len, ` + stall + ` FROM op JOIN SCHEMA.mark ON log = op.id
JOIN SCHEMA.log_view ON log_view.id = view WHERE name IS NOT NULL`),

		// kind, key, view, the length before. It moves a mark to the end of a log that the
		// statement before it has written. After a conflict that row is not of this transaction,
		// and the mark stays unlocked.
		showAdded: r.Replace(`
UPDATE SCHEMA.mark SET fence = nextval('SCHEMA.fence'), shown = len, behind = ` + waits + `
FROM SCHEMA.log JOIN SCHEMA.log_view USING (kind)
WHERE kind = $1::text AND key = $2::text AND name = $3::text AND mark.log = log.id AND view = log_view.id AND shown = $4::bigint
	AND age(log.xmin) = 0`),

		// kind, key, length
		lockLogAt: r.Replace(`SELECT FROM SCHEMA.log WHERE kind = $1::text AND key = $2::text AND len = $3::bigint FOR SHARE`),
		// kind, key, view, fence. It locks the mark alone: commits go on.
		lockMark: r.Replace(`
SELECT FROM SCHEMA.log JOIN SCHEMA.log_view USING (kind) JOIN SCHEMA.mark ON log = log.id AND view = log_view.id
WHERE kind = $1::text AND key = $2::text AND name = $3::text AND mark.fence = $4::bigint FOR NO KEY UPDATE OF mark`),

		// kinds, keys, views, fences, shown, ages in seconds.
		// The log is locked before its length is compared, so
		// that no commit can add to it until the mark is stored. There is no fence for a mark that
		// would be beyond the log.
		moveMarks: r.Replace(`
WITH op AS (
	SELECT * FROM unnest($1::text[], $2::text[], $3::text[], $4::bigint[], $5::bigint[], $6::float8[])
	WITH ORDINALITY AS op (kind, key, name, fence, shown, age, n)
), held AS MATERIALIZED (
	SELECT n, log, view, op.fence, op.shown, age, len
	FROM SCHEMA.log JOIN op USING (kind, key) JOIN SCHEMA.log_view USING (kind, name)
	JOIN SCHEMA.mark ON log = log.id AND view = log_view.id AND mark.fence = op.fence
	ORDER BY kind, key, view FOR SHARE OF log FOR NO KEY UPDATE OF mark
), moved AS (
	UPDATE SCHEMA.mark SET fence = nextval('SCHEMA.fence'), shown = held.shown, behind = held.shown < len OR ` + waits + `,
		since = CASE WHEN ` + waits + ` THEN since ELSE greatest(since, now() - make_interval(secs => age)) END
	FROM held WHERE mark.log = held.log AND mark.view = held.view AND mark.fence = held.fence AND held.shown <= len
	RETURNING n, mark.fence, missed, behind OR missed > 0 AS behind
)
SELECT n, moved.fence, missed, behind FROM held LEFT JOIN moved USING (n) WHERE moved.n IS NOT NULL OR shown > len`),

		// kind, key, view, fence, shown, places that are in the view now; and of those that are
		// left out: places, since, tries, causes, whether they are parked; then age and stall. It is
		// moveMarks for one mark, and counts what was left out before, because it does not see what
		// it changes itself. What was trimmed is not left out any more.
		leaveOut: r.Replace(`
WITH held AS MATERIALIZED (
	SELECT mark.log, mark.view, log.first, len FROM SCHEMA.log JOIN SCHEMA.log_view USING (kind) JOIN SCHEMA.mark ON log = log.id AND view = log_view.id
	WHERE kind = $1::text AND key = $2::text AND name = $3::text AND mark.fence = $4::bigint FOR SHARE OF log FOR NO KEY UPDATE OF mark
), fits AS (
	SELECT held.*, entry.* FROM held CROSS JOIN LATERAL (
		SELECT count(*) AS missed, count(*) FILTER (WHERE NOT parked) AS waiting FROM (
			SELECT parked FROM SCHEMA.left_out
			WHERE left_out.log = held.log AND left_out.view = held.view AND pos <> ALL ($6::bigint[]) AND pos <> ALL ($7::bigint[])
			UNION ALL SELECT parked FROM unnest($7::bigint[], $11::bool[]) AS entry (pos, parked) WHERE pos >= first
		) AS entry
	) AS entry WHERE $5::bigint <= len
), done AS (
	DELETE FROM SCHEMA.left_out USING fits WHERE left_out.log = fits.log AND left_out.view = fits.view AND pos = ANY ($6::bigint[])
), refused AS (
	INSERT INTO SCHEMA.left_out (log, view, pos, since, tries, cause, parked)
	SELECT fits.log, fits.view, entry.* FROM fits, unnest($7::bigint[], $8::bigint[], $9::int[], $10::text[], $11::bool[]) AS entry (pos) WHERE pos >= first
	ON CONFLICT (log, view, pos) DO UPDATE SET since = excluded.since, tries = excluded.tries, cause = excluded.cause, parked = excluded.parked
), moved AS (
	UPDATE SCHEMA.mark SET fence = nextval('SCHEMA.fence'), shown = $5::bigint, missed = fits.missed, behind = waiting > 0 OR $5::bigint < len,
		since = CASE WHEN ` + waits + ` THEN since ELSE greatest(since, now() - make_interval(secs => $12::float8)) END,
		stall = coalesce(nullif($13::text, ''), stall), stall_at = CASE WHEN $13::text = '' THEN stall_at ELSE $5::bigint END
	FROM fits WHERE mark.log = fits.log AND mark.view = fits.view
	RETURNING mark.fence, mark.missed, behind OR mark.missed > 0 AS behind
)
SELECT 1::bigint, moved.fence, missed, behind FROM held LEFT JOIN moved ON true`),

		lockOutLogs: r.Replace(`LOCK TABLE SCHEMA.log_view IN EXCLUSIVE MODE`),
		// kind, view
		register: r.Replace(`INSERT INTO SCHEMA.log_view (kind, name) VALUES ($1::text, $2::text) ON CONFLICT (kind, name) DO NOTHING`),

		// kind, view, at most so many
		makeMarks: r.Replace(`
WITH view AS MATERIALIZED (
	SELECT id, next FROM SCHEMA.log_view WHERE kind = $1::text AND name = $2::text FOR UPDATE
), page AS MATERIALIZED (
	SELECT log.id AS log, key, first FROM view, SCHEMA.log WHERE kind = $1::text AND key >= next ORDER BY key LIMIT $3::int
), made AS (
	INSERT INTO SCHEMA.mark (log, view, fence, first, shown, behind)
	SELECT log, view.id, nextval('SCHEMA.fence'), first, first, true FROM page, view ON CONFLICT (log, view) DO NOTHING
)
UPDATE SCHEMA.log_view SET next = CASE WHEN (SELECT count(*) FROM page) = $3::int THEN (SELECT max(key) FROM page) || E'\x01' END
FROM view WHERE log_view.id = view.id RETURNING log_view.next IS NULL`),

		// kind, view. It takes the name away, so that nobody makes another mark of the view.
		drop: r.Replace(`UPDATE SCHEMA.log_view SET name = NULL, next = '' WHERE kind = $1::text AND name = $2::text`),
		// kind, at most so many. It deletes the marks of a dropped view, and the view after the
		// last. There is no row when no dropped view is left.
		dropSome: r.Replace(`
WITH dropped AS MATERIALIZED (
	SELECT id, next FROM SCHEMA.log_view WHERE kind = $1::text AND name IS NULL ORDER BY id LIMIT 1 FOR UPDATE
), page AS MATERIALIZED (
	SELECT log.id AS log, key FROM dropped, SCHEMA.log WHERE kind = $1::text AND key >= next ORDER BY key LIMIT $2::int
), entries AS (
	DELETE FROM SCHEMA.left_out USING page, dropped WHERE left_out.log = page.log AND view = dropped.id
), marks AS (
	DELETE FROM SCHEMA.mark USING page, dropped WHERE mark.log = page.log AND view = dropped.id
), last AS (
	DELETE FROM SCHEMA.log_view USING dropped WHERE log_view.id = dropped.id AND (SELECT count(*) FROM page) < $2::int
), advanced AS (
	UPDATE SCHEMA.log_view SET next = (SELECT max(key) FROM page) || E'\x01' FROM dropped
	WHERE log_view.id = dropped.id AND (SELECT count(*) FROM page) = $2::int
)
SELECT id FROM dropped`),

		// kind, key. Commits and moves wait for its end, and what comes after it sees all of them
		// that were before.
		lockLog: r.Replace(`SELECT FROM SCHEMA.log WHERE kind = $1::text AND key = $2::text FOR NO KEY UPDATE`),
		// kind, key, before, at most so many. It returns where the log begins now, whether that is
		// all that can be done, and the view that lacks this entry if it should be trimmed too. A
		// view without a mark is being registered, and lacks every entry.
		trimSome: r.Replace(`
WITH held AS MATERIALIZED (
	SELECT id, first, least(len - 1, $3::bigint) AS before FROM SCHEMA.log WHERE kind = $1::text AND key = $2::text
), slowest AS MATERIALIZED (
	SELECT name, least(coalesce(shown, 0), (SELECT min(pos) FROM SCHEMA.left_out WHERE left_out.log = held.id AND left_out.view = log_view.id)) AS until
	FROM held CROSS JOIN SCHEMA.log_view LEFT JOIN SCHEMA.mark ON mark.log = held.id AND mark.view = log_view.id
	WHERE kind = $1::text AND name IS NOT NULL ORDER BY until LIMIT 1
), cut AS MATERIALIZED (
	SELECT id, first, greatest(first, least(before, until, first + $4::int)) AS next, least(before, until) AS until,
		CASE WHEN first < before AND until < before THEN name ELSE '' END AS lacking
	FROM held LEFT JOIN slowest ON true
), bodies AS (
	UPDATE SCHEMA.entry SET body = '' FROM cut WHERE log = cut.id AND pos >= first AND pos < next
), advanced AS (
	UPDATE SCHEMA.log SET first = next FROM cut WHERE log.id = cut.id AND next > cut.first
)
SELECT next, next >= until, lacking FROM cut`),

		// kind, key, fence. It takes the key away, so that nobody finds the log.
		deleteLog: r.Replace(`
UPDATE SCHEMA.log SET key = NULL, first = 0, state = '' WHERE kind = $1::text AND key = $2::text AND fence = $3::bigint RETURNING id`),
		// Between this and its end no marks are made for logs that were there before.
		lockMarks: r.Replace(`LOCK TABLE SCHEMA.log_view IN SHARE MODE`),
		// kind, at most so many. It deletes the marks and entries of a deleted log, and the log
		// after the last. There is no row when no deleted log is left.
		deleteSome: r.Replace(`
WITH gone AS MATERIALIZED (
	SELECT id, first, first + $2::int AS next, len FROM SCHEMA.log WHERE kind = $1::text AND key IS NULL LIMIT 1 FOR UPDATE
), refused AS (
	DELETE FROM SCHEMA.left_out USING gone WHERE log = gone.id
), marks AS (
	DELETE FROM SCHEMA.mark USING gone WHERE log = gone.id
), entries AS (
	DELETE FROM SCHEMA.entry USING gone WHERE log = gone.id AND pos >= first AND pos < next
), last AS (
	DELETE FROM SCHEMA.log USING gone WHERE log.id = gone.id AND next >= gone.len
), advanced AS (
	UPDATE SCHEMA.log SET first = next FROM gone WHERE log.id = gone.id AND next < gone.len
)
SELECT id FROM gone`),

		// kind, key, ids. One statement, so that all of it is of one moment. Each identity is
		// looked up on its own, since the planner may take many of them for a reason to read the
		// whole log.
		log: r.Replace(`
SELECT pg_is_in_recovery(), ` + synchronous + `, log.fence, log.first, len, state, mark.*, found.*
FROM (SELECT) AS always LEFT JOIN SCHEMA.log ON kind = $1::text AND key = $2::text
LEFT JOIN LATERAL (
	SELECT array_agg(name), array_agg(fence), array_agg(first), array_agg(shown), array_agg(missed), array_agg(behind OR missed > 0),
		array_agg(` + stall + `)
	FROM SCHEMA.mark JOIN SCHEMA.log_view ON log_view.id = view WHERE mark.log = log.id AND name IS NOT NULL
) AS mark ON true
LEFT JOIN LATERAL (
	SELECT array_agg(pos), array_agg(entry.id), array_agg(body) FROM unnest($3::text[]) AS asked (id)
	CROSS JOIN LATERAL (SELECT * FROM SCHEMA.entry WHERE entry.log = log.id AND entry.id = asked.id LIMIT 1) AS entry
) AS found ON true`),
		// kind, key, from, to, at most so many
		entries: r.Replace(`
SELECT pg_is_in_recovery(), pos, id, body FROM (SELECT) AS always LEFT JOIN (
	SELECT page.* FROM SCHEMA.log CROSS JOIN LATERAL (
		SELECT pos, entry.id, body FROM SCHEMA.entry WHERE log = log.id AND pos >= greatest($3::bigint, first) AND pos < $4::bigint
		ORDER BY pos LIMIT $5::int
	) AS page WHERE kind = $1::text AND key = $2::text
) AS page ON true ORDER BY pos`),
		behindView: marked(`behind`),
		parkedView: marked(`NOT behind AND missed > 0`),
		// kind, key, view
		leftOut: r.Replace(`
SELECT pg_is_in_recovery(), pos, since, tries, cause, parked FROM (SELECT) AS always LEFT JOIN (
	SELECT pos, since, tries, cause, parked FROM SCHEMA.left_out
	WHERE log = (SELECT id FROM SCHEMA.log WHERE kind = $1::text AND key = $2::text)
	AND view = (SELECT id FROM SCHEMA.log_view WHERE kind = $1::text AND name = $3::text)
) AS entry ON true ORDER BY pos`),
		// kind, view. A log without a mark of the view counts as behind.
		progress: r.Replace(`
SELECT pg_is_in_recovery(), count(*) FILTER (WHERE behind IS NOT false OR missed > 0), count(*)
FROM SCHEMA.log LEFT JOIN SCHEMA.mark ON log = log.id AND view = (SELECT id FROM SCHEMA.log_view WHERE kind = $1::text AND name = $2::text)
WHERE kind = $1::text AND key IS NOT NULL`),
		// kind, from, at most so many
		logKeys: r.Replace(`
SELECT pg_is_in_recovery(), key FROM (SELECT) AS always LEFT JOIN (
	SELECT key FROM SCHEMA.log WHERE kind = $1::text AND key >= $2::text ORDER BY key LIMIT $3::int
) AS page ON true ORDER BY key`),
		// kind, view. The logs from next on have no mark yet, unless they are newer than the view.
		lagOf: r.Replace(`
WITH asked AS MATERIALIZED (
	SELECT id, next, registered FROM SCHEMA.log_view WHERE kind = $1::text AND name = $2::text
), pending AS (
	SELECT since, len - shown + missed AS entries FROM SCHEMA.mark JOIN SCHEMA.log ON log.id = log
	WHERE behind AND key IS NOT NULL AND view = (SELECT id FROM asked)
	UNION ALL
	SELECT (SELECT registered FROM asked), len - first FROM SCHEMA.log
	WHERE (SELECT next IS NOT NULL FROM asked) AND kind = $1::text AND key >= (SELECT next FROM asked)
	AND NOT EXISTS (SELECT FROM SCHEMA.mark WHERE mark.log = log.id AND view = (SELECT id FROM asked))
)
SELECT pg_is_in_recovery(), count(*), coalesce(extract(epoch FROM now() - min(since)), 0)::float8,
	(SELECT count(*) FROM SCHEMA.mark WHERE NOT behind AND missed > 0 AND view = (SELECT id FROM asked)),
	coalesce(sum(entries), 0)::bigint
FROM pending`),

		// kind, from
		views: r.Replace(`
SELECT pg_is_in_recovery(), name FROM (SELECT) AS always LEFT JOIN SCHEMA.log_view ON kind = $1::text AND name >= $2::text ORDER BY name`),
		// kind, key, from, to, at most so many
		identities: r.Replace(`
SELECT pg_is_in_recovery(), pos, id, trimmed FROM (SELECT) AS always LEFT JOIN (
	SELECT pos, entry.id, pos < first AS trimmed FROM SCHEMA.log JOIN SCHEMA.entry ON log = log.id
	WHERE kind = $1::text AND key = $2::text AND pos >= $3::bigint AND pos < $4::bigint ORDER BY pos LIMIT $5::int
) AS page ON true ORDER BY pos`),
		// kind, key, first; and of the marks: views, firsts
		restore: r.Replace(`
WITH held AS MATERIALIZED (
	SELECT id, first FROM SCHEMA.log WHERE kind = $1::text AND key = $2::text
), bodies AS (
	UPDATE SCHEMA.entry SET body = '' FROM held WHERE log = held.id AND pos >= first AND pos < $3::bigint AND body <> ''
), marks AS (
	UPDATE SCHEMA.mark SET fence = nextval('SCHEMA.fence'), first = given.first, shown = greatest(shown, given.first)
	FROM held, unnest($4::text[], $5::bigint[]) AS given (name, first) JOIN SCHEMA.log_view ON kind = $1::text AND log_view.name = given.name
	WHERE mark.log = held.id AND view = log_view.id
)
UPDATE SCHEMA.log SET first = $3::bigint FROM held WHERE log.id = held.id`),
	}
}
