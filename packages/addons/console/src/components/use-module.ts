import { useEffect, useState } from "preact/hooks";

/** Calls `load`, a dynamic import, once. Returns neither a module nor an error while it is loading. */
export function useModule<Module>(load: () => Promise<Module>): { readonly module?: Module; readonly error?: string } {
  const [state, setState] = useState<{ module?: Module; error?: string }>({});
  useEffect(() => {
    load().then(
      (module) => setState({ module }),
      () => setState({ error: "Failed to load part of the console from the manager. Reload the page." }),
    );
  }, []);
  return state;
}
