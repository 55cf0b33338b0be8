#include "store/schema/install_plan.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "model/hash.hpp"
#include "store/schema/sql_script.hpp"

#include <Poco/String.h>

#include <algorithm>

namespace queen::store {
namespace {

constexpr std::string_view kMigrations = "migrations/";
constexpr std::string_view kWithFunctions = "migrations/with_functions/";
constexpr std::string_view kAfterFunctions = "migrations/after_functions/";

std::string literal(std::string_view text) {
    return "$queen_install$" + std::string(text) + "$queen_install$";
}

std::string_view text_of(std::span<const SqlFile> files, std::string_view name) {
    const auto file = std::ranges::find(files, name, &SqlFile::name);
    return file == files.end() ? std::string_view() : file->text;
}

std::string function_text(std::span<const SqlFile> files) {
    std::string text;
    for (const SqlFile& file : files) {
        if (file.name.starts_with("functions/") || file.name.starts_with("compat/")) {
            text.append(file.text).push_back('\n');
        }
    }
    return text;
}

/// The word before ON in a CREATE INDEX statement; empty for DROP INDEX.
std::string created_index(std::string_view statement) {
    const std::string_view start = "CONCURRENTLY IF NOT EXISTS ";
    const std::size_t at = statement.find(start);
    if (at == std::string_view::npos) {
        return {};
    }
    statement.remove_prefix(at + start.size());
    return std::string(statement.substr(0, statement.find_first_of(" \n")));
}

void add_migration(const SqlFile& file, const Installed& installed,
                   std::vector<InstallStep>& plan) {
    for (const SqlStep& step : split_sql(file.text)) {
        const std::string name(file.name);
        const std::string number = std::to_string(step.ordinal);
        if (installed.steps.contains(name + " " + number)) {
            continue;
        }
        const std::string description =
            "sql/" + name + ", statement " + number + " (" + step.preview + ")";
        std::string_view body = step.text;
        constexpr std::string_view kWords = "INDEX CONCURRENTLY";
        std::string at_once = step.text;
        if (const auto at = Poco::toUpper(at_once).find(kWords);
            step.concurrent && installed.version == 0 && at != std::string::npos) {
            // Nothing uses the tables yet, and a concurrent build would wait for unrelated queries.
            body = at_once.replace(at, kWords.size(), "INDEX");
        } else if (step.concurrent) {
            // The statement and its record commit separately, so it may run twice.
            plan.push_back(
                {"select queen._drop_invalid_index(" + literal(created_index(body)) + ")",
                 description});
            plan.push_back({step.text, description, true});
            body = {};
        }
        plan.push_back(
            {"select queen._migrate(" + literal(name) + ", " + number + ", " + literal(body) + ")",
             description});
    }
}

} // namespace

std::string mark_statement(std::int64_t version) {
    return formatted("comment on schema queen is '{}{}'", kSchemaMark, version);
}

FunctionRevision function_revision(std::span<const SqlFile> files) {
    const std::string_view line = text_of(files, "revision");
    return {parse_int(line.substr(0, line.find(' '))).value_or(0),
            to_hex(hash_transaction_id(function_text(files)).view())};
}

std::vector<InstallStep> plan_installation(std::span<const SqlFile> files, std::int64_t version,
                                           const Installed& installed) {
    std::vector<InstallStep> plan;
    std::vector<InstallStep> with_functions;
    for (const SqlFile& file : files) {
        if (file.name.starts_with(kWithFunctions)) {
            add_migration(file, installed, with_functions);
        } else if (file.name.starts_with(kMigrations) && !file.name.starts_with(kAfterFunctions)) {
            add_migration(file, installed, plan);
        }
    }
    const FunctionRevision ours = function_revision(files);
    const FunctionRevision& theirs = installed.functions;
    if (version > installed.version || ours.number > theirs.number ||
        (ours.number == theirs.number && ours.checksum != theirs.checksum)) {
        // The version changes in the same transaction, so that a broker of an earlier schema can
        // never start and put its own functions back.
        plan.push_back({formatted("select queen._install_functions({}, {}, {});\n{}", ours.number,
                                  literal(ours.checksum), literal(function_text(files)),
                                  mark_statement(version)),
                        "sql/functions, revision " + std::to_string(ours.number)});
        if (installed.version < version - 1) { // its brokers have stopped
            plan.back().sql += ";\nselect queen._drop_retired_functions(interval '0')";
        }
        for (const InstallStep& step : with_functions) {
            plan.back().sql += ";\n" + step.sql;
        }
    }
    std::vector<InstallStep> after_functions;
    for (const SqlFile& file : files) {
        if (file.name.starts_with(kAfterFunctions)) {
            add_migration(file, installed, after_functions);
        }
    }
    if (!plan.empty() || !after_functions.empty()) {
        plan.push_back(
            {"select queen._drop_retired_functions(interval '5 s')", "retired functions"});
        plan.insert(plan.end(), after_functions.begin(), after_functions.end());
        plan.insert(plan.begin(),
                    {std::string(text_of(files, "installer.sql")), "sql/installer.sql"});
    }
    return plan;
}

} // namespace queen::store
