#include "store/pg/pg_store.hpp"
#include "store/pool/statements.hpp"

namespace queen::store {
namespace {

namespace sql = statements;

} // namespace

}

} // namespace queen::store
