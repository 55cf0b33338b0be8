-- The time zones of cron expressions.
--
-- PostgreSQL may use its system's zones, and Debian 13 has the old names in a package that images leave out. Node.js
-- still reports some of them, such as Asia/Calcutta.

-- The present name of a zone; null if p_zone is no old name. These are the links of the IANA database 2025b.
CREATE OR REPLACE FUNCTION queen._renamed_zone(p_zone text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT '{
        "Africa/Asmera": "Africa/Nairobi", "Africa/Timbuktu": "Africa/Abidjan",
        "America/Argentina/ComodRivadavia": "America/Argentina/Catamarca", "America/Atka": "America/Adak",
        "America/Buenos_Aires": "America/Argentina/Buenos_Aires", "America/Catamarca": "America/Argentina/Catamarca",
        "America/Coral_Harbour": "America/Panama", "America/Cordoba": "America/Argentina/Cordoba",
        "America/Ensenada": "America/Tijuana", "America/Fort_Wayne": "America/Indiana/Indianapolis",
        "America/Godthab": "America/Nuuk", "America/Indianapolis": "America/Indiana/Indianapolis",
        "America/Jujuy": "America/Argentina/Jujuy", "America/Knox_IN": "America/Indiana/Knox",
        "America/Kralendijk": "America/Puerto_Rico", "America/Louisville": "America/Kentucky/Louisville",
        "America/Lower_Princes": "America/Puerto_Rico", "America/Marigot": "America/Puerto_Rico",
        "America/Mendoza": "America/Argentina/Mendoza", "America/Montreal": "America/Toronto",
        "America/Nipigon": "America/Toronto", "America/Pangnirtung": "America/Iqaluit",
        "America/Porto_Acre": "America/Rio_Branco", "America/Rainy_River": "America/Winnipeg",
        "America/Rosario": "America/Argentina/Cordoba", "America/Santa_Isabel": "America/Tijuana",
        "America/Shiprock": "America/Denver", "America/St_Barthelemy": "America/Puerto_Rico",
        "America/Thunder_Bay": "America/Toronto", "America/Virgin": "America/Puerto_Rico",
        "America/Yellowknife": "America/Edmonton", "Antarctica/South_Pole": "Pacific/Auckland",
        "Arctic/Longyearbyen": "Europe/Berlin", "Asia/Ashkhabad": "Asia/Ashgabat", "Asia/Calcutta": "Asia/Kolkata",
        "Asia/Choibalsan": "Asia/Ulaanbaatar", "Asia/Chongqing": "Asia/Shanghai", "Asia/Chungking": "Asia/Shanghai",
        "Asia/Dacca": "Asia/Dhaka", "Asia/Harbin": "Asia/Shanghai", "Asia/Istanbul": "Europe/Istanbul",
        "Asia/Kashgar": "Asia/Urumqi", "Asia/Katmandu": "Asia/Kathmandu", "Asia/Macao": "Asia/Macau",
        "Asia/Rangoon": "Asia/Yangon", "Asia/Saigon": "Asia/Ho_Chi_Minh", "Asia/Tel_Aviv": "Asia/Jerusalem",
        "Asia/Thimbu": "Asia/Thimphu", "Asia/Ujung_Pandang": "Asia/Makassar", "Asia/Ulan_Bator": "Asia/Ulaanbaatar",
        "Atlantic/Faeroe": "Atlantic/Faroe", "Atlantic/Jan_Mayen": "Europe/Berlin",
        "Australia/ACT": "Australia/Sydney", "Australia/Canberra": "Australia/Sydney",
        "Australia/Currie": "Australia/Hobart", "Australia/LHI": "Australia/Lord_Howe",
        "Australia/NSW": "Australia/Sydney", "Australia/North": "Australia/Darwin",
        "Australia/Queensland": "Australia/Brisbane", "Australia/South": "Australia/Adelaide",
        "Australia/Tasmania": "Australia/Hobart", "Australia/Victoria": "Australia/Melbourne",
        "Australia/West": "Australia/Perth", "Australia/Yancowinna": "Australia/Broken_Hill",
        "Brazil/Acre": "America/Rio_Branco", "Brazil/DeNoronha": "America/Noronha",
        "Brazil/East": "America/Sao_Paulo", "Brazil/West": "America/Manaus", "Canada/Atlantic": "America/Halifax",
        "Canada/Central": "America/Winnipeg", "Canada/Eastern": "America/Toronto",
        "Canada/Mountain": "America/Edmonton", "Canada/Newfoundland": "America/St_Johns",
        "Canada/Pacific": "America/Vancouver", "Canada/Saskatchewan": "America/Regina",
        "Canada/Yukon": "America/Whitehorse", "Chile/Continental": "America/Santiago",
        "Chile/EasterIsland": "Pacific/Easter", "Etc/Greenwich": "Etc/GMT", "Etc/UCT": "Etc/UTC",
        "Etc/Universal": "Etc/UTC", "Etc/Zulu": "Etc/UTC", "Europe/Belfast": "Europe/London",
        "Europe/Bratislava": "Europe/Prague", "Europe/Busingen": "Europe/Zurich", "Europe/Kiev": "Europe/Kyiv",
        "Europe/Mariehamn": "Europe/Helsinki", "Europe/Nicosia": "Asia/Nicosia",
        "Europe/Podgorica": "Europe/Belgrade", "Europe/San_Marino": "Europe/Rome",
        "Europe/Tiraspol": "Europe/Chisinau", "Europe/Uzhgorod": "Europe/Kyiv", "Europe/Vatican": "Europe/Rome",
        "Europe/Zaporozhye": "Europe/Kyiv", "Mexico/BajaNorte": "America/Tijuana",
        "Mexico/BajaSur": "America/Mazatlan", "Mexico/General": "America/Mexico_City",
        "Pacific/Enderbury": "Pacific/Kanton", "Pacific/Johnston": "Pacific/Honolulu",
        "Pacific/Ponape": "Pacific/Guadalcanal", "Pacific/Samoa": "Pacific/Pago_Pago",
        "Pacific/Truk": "Pacific/Port_Moresby", "Pacific/Yap": "Pacific/Port_Moresby",
        "US/Alaska": "America/Anchorage", "US/Aleutian": "America/Adak", "US/Arizona": "America/Phoenix",
        "US/Central": "America/Chicago", "US/East-Indiana": "America/Indiana/Indianapolis",
        "US/Eastern": "America/New_York", "US/Hawaii": "Pacific/Honolulu",
        "US/Indiana-Starke": "America/Indiana/Knox", "US/Michigan": "America/Detroit",
        "US/Mountain": "America/Denver", "US/Pacific": "America/Los_Angeles", "US/Samoa": "Pacific/Pago_Pago"
    }'::jsonb ->> p_zone
$$;

-- The name under which this server knows a zone; null if it has none.
CREATE OR REPLACE FUNCTION queen._known_zone(p_zone text) RETURNS text
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    PERFORM timestamp '2000-01-01' AT TIME ZONE p_zone;
    RETURN p_zone;
EXCEPTION WHEN invalid_parameter_value THEN
    RETURN queen._known_zone(queen._renamed_zone(p_zone));
END $$;

-- The last_error of a recurring timer whose zone the server has lost. Such a timer does not fire. It is due every minute
-- only to look for the zone again.
CREATE OR REPLACE FUNCTION queen._unknown_zone() RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT 'unknown time zone' $$;

-- The queues among p_qids that have such timers, with one of their zones.
CREATE OR REPLACE FUNCTION queen._missing_zones(p_qids uuid[])
RETURNS TABLE (queue_id uuid, zone text, since timestamptz)
LANGUAGE plpgsql STABLE ROWS 1 AS $$
BEGIN
    RETURN QUERY
    SELECT q.id, t.zone, t.since
    FROM (SELECT t.tenant_id, t.queue, min(t.recurrence ->> 'timezone') AS zone,
                 min(coalesce(t.last_at, t.updated_at)) AS since
          FROM queen.log_timers t
          WHERE t.last_error = queen._unknown_zone() AND t.paused IS NOT TRUE GROUP BY 1, 2) t,
         queen._queue(t.tenant_id, t.queue COLLATE "default") q
    WHERE q.id = ANY (p_qids);
END $$;
