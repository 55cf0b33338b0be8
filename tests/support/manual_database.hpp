#pragma once
#include "store/database.hpp"

#include <list>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace queen::test {

/// A new database with the broker's schema, on this process's server. @return its conninfo
std::string installed_database();

/// A real database without threads. Statements wait until the test runs them on its own thread, so
/// the test decides their order, and which of them fail.
///
/// A `name` selects the oldest waiting statement of that name, and "" the oldest of all. It is an
/// exception if there is none. Statements that still wait at destruction are abandoned; call
/// abandon() earlier if their tasks refer to objects that are destroyed first.
class ManualDatabase final : public store::Database {
public:
    /// By default all instances share one database, and each test uses names of its own.
    explicit ManualDatabase(const std::string& conninfo = shared_conninfo());
    ~ManualDatabase() override;

    static const std::string& shared_conninfo();

    /// The names of the waiting statements, oldest first.
    std::vector<std::string> waiting() const;
    /// How many statements of this name have been submitted.
    std::size_t submitted(std::string_view name) const;
    const store::Invocation& invocation(std::string_view name = {});

    /// Runs a statement, unless commit() has, and continues its task.
    void complete(std::string_view name = {});
    /// Completes statements until none waits. @return how many
    std::size_t complete_all();
    /// Runs a statement, but holds back its result.
    void commit(std::string_view name = {});
    /// Continues a task with an error. After commit(), this is a lost response.
    void fail(std::string_view name, Error error);
    /// Continues a task with the rows of another query, for results that are hard to arrange.
    void substitute(std::string_view name, const std::string& query);
    void abandon();

    /// Runs a query of the test at once. @return its first value as text; "" for none
    std::string sql(const std::string& query);

private:
    struct Waiting {
        const store::Invocation* invocation;
        Resume<Result<store::Rows>> resume;
        std::optional<Result<store::Rows>> result;
    };
    struct Connections;

    Task<Result<store::Rows>> execute(const store::Invocation& invocation) override;
    std::list<Waiting>::iterator find(std::string_view name);
    void resume(std::list<Waiting>::iterator statement, Result<store::Rows> result);

    std::unique_ptr<Connections> connections_;
    std::list<Waiting> waiting_;
    std::map<std::string, std::size_t, std::less<>> submitted_;
};

} // namespace queen::test
