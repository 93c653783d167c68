import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { saveToken } from "../data/token.ts";

/**
 * Renders the form that asks for a bearer token. `reason` is the server's error message, which explains how to get a
 * token.
 */
export function SignInForm({ reason }: { readonly reason: string | undefined }): JSX.Element {
  const field = useRef<HTMLInputElement>(null);
  const signIn = (event: Event): void => {
    event.preventDefault();
    // A token copied from a terminal can contain line breaks and other characters that a header cannot.
    saveToken((field.current?.value ?? "").replace(/[^!-~]/g, ""));
    location.reload();
  };
  return (
    <form onSubmit={signIn}>
      <p role="alert">{reason}</p>
      <label>
        Token <input ref={field} type="password" autoComplete="off" required />
      </label>{" "}
      <button type="submit">Sign in</button>
    </form>
  );
}
