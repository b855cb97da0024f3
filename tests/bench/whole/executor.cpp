// A QuickFIX acceptor that acknowledges each order, with a file store and without a log.
//
//   executor SETTINGS
#include <quickfix/Application.h>
#include <quickfix/FileStore.h>
#include <quickfix/Session.h>
#include <quickfix/SocketAcceptor.h>
#include <unistd.h>

#include <iostream>

class Executor : public FIX::NullApplication {
  long orders_ = 0;

  void fromApp(const FIX::Message& order, const FIX::SessionID& session) noexcept override {
    namespace tag = FIX::FIELD;
    FIX::Message report;
    report.getHeader().setField(tag::MsgType, "8");
    const std::string id = std::to_string(++orders_);
    for (int own : {tag::OrderID, tag::ExecID}) report.setField(own, id);
    for (int zero : {tag::ExecType, tag::OrdStatus, tag::CumQty, tag::AvgPx}) report.setField(zero, "0");
    for (int echoed : {tag::ClOrdID, tag::Symbol, tag::Side, tag::OrderQty, tag::Price})
      report.setField(echoed, order.getField(echoed));
    report.setField(tag::LeavesQty, order.getField(tag::OrderQty));
    FIX::Session::sendToTarget(report, session);
  }
};

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: executor SETTINGS\n";
    return 2;
  }
  Executor executor;
  FIX::SessionSettings settings(argv[1]);
  FIX::FileStoreFactory stores(settings);
  FIX::SocketAcceptor acceptor(executor, stores, settings);
  acceptor.start();
  std::cout << settings.get().getInt("SocketAcceptPort") << std::endl;
  pause();
}
