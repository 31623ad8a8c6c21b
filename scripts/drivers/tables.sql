-- The case tables/DRIVER. Six clients take turns at each paragraph, and stay connected. A line is a batch, in which
-- a question mark is a parameter with the client's number. The lines begin, commit and rollback use the driver's calls.
CREATE TABLE #report (id int IDENTITY(10, 5) PRIMARY KEY, client int NOT NULL, name nvarchar(20) DEFAULT N'none', amount numeric(9, 2), due datetime, day date, note varchar(max), data varbinary(8))
INSERT #report (client, name, amount, due, day, note, data) VALUES (?, N'größe Ω ', -12.5, '20240102 03:04:05.007', '20240229', REPLICATE(CAST('ab' AS varchar(max)), 5000), 0x0100)
INSERT #report (client) VALUES (-1), (-2) DELETE #report WHERE client = -2
SELECT client, amount INTO #totals FROM #report

SELECT 1 + ?

SELECT * FROM #report ORDER BY id
SELECT client, amount INTO #totals FROM #report
SELECT @@ERROR

begin
DELETE #report WHERE client = ?
DROP TABLE #totals
rollback

begin
INSERT #report (client) VALUES (?)
commit

SELECT id, client, name FROM #report WHERE client = ? ORDER BY id
SELECT * FROM #totals
SELECT CASE WHEN SUM(id) = 50 AND (SELECT COUNT(*) FROM #totals) = 2 THEN 'in' + 'tact' END FROM #report
