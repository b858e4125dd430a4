# Defines the target h2o: the system's library if it is h2o 2.2, and otherwise a static library built from Debian's
# source package. In the second case H2O_BUNDLED is true and H2O_SOURCE_DIR is the unpacked tree. See README.md.
set(COORDD_H2O_FILES "" CACHE PATH "build h2o from the source package in this directory (deploy/h2o/README.md)")

set(H2O_BUNDLED ON)
if(NOT COORDD_STATIC AND NOT COORDD_H2O_FILES)
  # The library of h2o 2.2 has the version 0.13. coordd depends on details that later versions have changed.
  pkg_check_modules(H2O QUIET IMPORTED_TARGET libh2o-evloop>=0.13 libh2o-evloop<0.14)
  if(H2O_FOUND)
    set(H2O_BUNDLED OFF)
    add_library(h2o INTERFACE)
    target_link_libraries(h2o INTERFACE PkgConfig::H2O OpenSSL::SSL)
    target_compile_definitions(h2o INTERFACE H2O_USE_LIBUV=0) # The headers default to libuv, which has other struct layouts.
    message(STATUS "Using the system's h2o")
    return()
  endif()
endif()

set(H2O_SOURCE_DIR ${CMAKE_BINARY_DIR}/h2o/source)
set(h2o_files ${COORDD_H2O_FILES})
if(NOT h2o_files)
  set(h2o_files ${CMAKE_BINARY_DIR}/h2o/files)
  execute_process(COMMAND bash ${CMAKE_CURRENT_LIST_DIR}/download.sh ${h2o_files} RESULT_VARIABLE failed)
  if(failed)
    message(FATAL_ERROR "The source package of h2o could not be downloaded. ${use_a_container}"
      "deploy/h2o/README.md describes how to build without Debian's archive.")
  endif()
endif()
source_provide(h2o ${h2o_files})

# h2o's own CMakeLists.txt needs a C++ compiler and does not work with CMake 4. These are the files that coordd links.
set(h2o_sources
  deps/cloexec/cloexec deps/picohttpparser/picohttpparser
  lib/common/cache lib/common/filecache lib/common/hostinfo lib/common/memory lib/common/multithread lib/common/socket
  lib/common/string lib/common/time lib/common/timeout lib/common/url
  lib/core/config lib/core/context lib/core/headers lib/core/request lib/core/token lib/core/util
  lib/handler/chunked lib/handler/mimemap lib/http1)
list(TRANSFORM h2o_sources PREPEND ${H2O_SOURCE_DIR}/)
list(TRANSFORM h2o_sources APPEND .c)
set(h2o_dependencies cloexec klib picohttpparser yoml)
list(TRANSFORM h2o_dependencies PREPEND ${H2O_SOURCE_DIR}/deps/)

add_library(h2o STATIC ${h2o_sources} ${CMAKE_CURRENT_LIST_DIR}/omitted.c)
set_target_properties(h2o PROPERTIES C_EXTENSIONS ON OUTPUT_NAME h2o-evloop ARCHIVE_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/h2o)
target_include_directories(h2o SYSTEM PUBLIC ${H2O_SOURCE_DIR}/include PRIVATE ${h2o_dependencies})
target_compile_definitions(h2o PUBLIC H2O_USE_LIBUV=0)
target_compile_options(h2o PRIVATE -w -fno-sanitize=all) # The system's library has neither our warnings nor sanitizers.
target_link_libraries(h2o PUBLIC OpenSSL::SSL Threads::Threads m)
message(STATUS "Building h2o from Debian's source package")

# The upgrade tests build released versions, which look for h2o with pkg-config.
string(REPLACE " " "\\ " h2o_prefix "${CMAKE_BINARY_DIR}/h2o")
file(CONFIGURE OUTPUT h2o/libh2o-evloop.pc @ONLY CONTENT "Name: libh2o-evloop
Description: h2o, as built for coordd
Version: 0.13.5
Libs: -L@h2o_prefix@ -lh2o-evloop -lssl -lcrypto -lm
Cflags: -I@h2o_prefix@/source/include
")
